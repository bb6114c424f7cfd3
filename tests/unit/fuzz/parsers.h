#pragma once

#include <string_view>

namespace conclave::fuzz {

// The parsers of untrusted input, mostly from the clients' port. Each function takes any bytes, and
// aborts if a promise is broken: whatever comes, each complete request is answered or the
// connection ends, each request that was opened is closed, the answer does not depend on the
// pieces in which the bytes come, and it is not much longer than what was asked.

// A connection of HTTP/1.1. The answers come from a stand-in.
void try_http1(std::string_view bytes);
// The same of HTTP/2, after its preface.
void try_http2(std::string_view bytes);

// A gRPC call: a line each with the path, grpc-encoding and grpc-timeout, then the body.
void try_grpc(std::string_view bytes);
// A request without gRPC: a line with the path, then the body.
void try_web(std::string_view bytes);

// Single values: header fields, numbers, percent coding, compressed and JSON texts.
void try_values(std::string_view bytes);

// A connection to the HTTP server of the bridges and the console.
void try_bridge_http(std::string_view bytes);

// Not from the port: a file that is given as a snapshot of etcd's. It is refused with the place of
// its fault, or nothing of it is lost on the way to our format and back.
void try_etcd_snapshot(std::string_view bytes);

struct Parser {
  std::string_view name;  // also of the folder with its corpus
  void (*try_bytes)(std::string_view bytes);
};

inline constexpr Parser kParsers[] = {
    {"http1", try_http1},
    {"http2", try_http2},
    {"grpc", try_grpc},
    {"web", try_web},
    {"values", try_values},
    {"etcd_snapshot", try_etcd_snapshot},
    {"bridge_http", try_bridge_http},
};

}  // namespace conclave::fuzz
