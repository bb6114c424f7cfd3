#pragma once

#include <string>

#include "conclave/store/types.h"

// Encodes the requests of the KV service, with the bytes that protobuf's generated code would
// write. That code needs a message object first, which costs a lock 30 allocations for each turn.
namespace conclave::client {

std::string encode_request(const Get& get);
std::string encode_request(const Put& put);
std::string encode_request(const Delete& erase);
std::string encode_request(const Txn& txn);

}  // namespace conclave::client
