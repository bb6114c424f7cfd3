#pragma once

#include <string>
#include <string_view>

namespace conclave::client {

// Builds the user's message for a failed call or connection, naming the endpoint. `text` is the
// transport's error. gRPC's long text for a failed connection attempt is cut down to the cause.
std::string failure_text(std::string_view endpoint, std::string_view text);

// Whether `message` contains failure_text()'s phrase "no server answers at".
bool tells_of_no_server(std::string_view message);

}  // namespace conclave::client
