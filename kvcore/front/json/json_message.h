#pragma once

#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>

#include "conclave/base/result.h"

namespace conclave::front {

// Writes messages as etcd's gateway does: fields have the names of the .proto files, 64-bit
// numbers are strings, bytes are base64, and fields that are zero or empty are left out.

// Returns the JSON text for an encoded message of this type. Errors: Errc::refused, if it is nested
// more deeply than protobuf can write.
Result<std::string> json_of_message(std::string_view message,
                                    const google::protobuf::Descriptor& type);

// The text as a JSON string, with its quotes.
std::string quoted_json(std::string_view text);

}  // namespace conclave::front
