#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>

#include "conclave/base/result.h"
#include "conclave/front/memory/request_cost.h"

namespace conclave::front {

// The deepest allowed nesting of JSON objects and arrays. It allows fifty nested transactions.
inline constexpr std::size_t kJsonDepthMax = 152;

// Converts `json` to an encoded protobuf message, by the rules of etcd 3.7's gateway. A field may
// have its name from the .proto file or the camelCase form, and an integer may be a string. Bytes
// are base64 in either alphabet, with or without padding and line breaks. Unknown fields and null
// fields are ignored.
//
// An unknown enum name is an error. etcd reads it as the enum's first value, which could run a
// transaction under a condition that the client did not intend.
//
// Runs in linear time, and stops at the first error. It then fails with Errc::invalid_argument and
// a one-line message that names the field or the exceeded limit.
Result<std::string> message_of_json(std::string_view json, const google::protobuf::Descriptor& type,
                                    std::size_t fields_max = fields_max_for(128));

}  // namespace conclave::front
