#pragma once

#include <string>

namespace api_gateway {

// Each function is the main function of one process, and returns its exit status. `endpoints` are
// the store's, with commas between them.

// One backend of both services: serves until SIGTERM, and leaves without a lost request.
int run_backend(const std::string& name, const std::string& endpoints);

// Sends requests to the gateways at these two addresses, and reports the outcome of each.
int run_load(const std::string& gateway_1, const std::string& gateway_2);

// Calls kGrpcService, one call at a time, and reports the outcome of each.
int run_grpc_client();

// Plays the whole story. `nginx` is the gateways' program.
int run_director(const std::string& server, const std::string& nginx);

inline constexpr char kService[] = "api";
inline constexpr char kGrpcService[] = "api-grpc";

}  // namespace api_gateway
