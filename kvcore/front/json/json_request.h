#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>

#include "conclave/base/result.h"
#include "conclave/front/memory/request_cost.h"

namespace conclave::front {

// The most objects and arrays that may be open at once: fifty nested transactions.
inline constexpr std::size_t kJsonDepthMax = 152;

// Returns the encoded message that `json` stands for, by the rules of etcd 3.7's gateway: a field
// has the name of the .proto file or its camelCase form, an integer may be a string, and bytes are
// base64 in either alphabet, with or without padding and line breaks. Fields that the type does not
// have are ignored, and so are those that are null.
//
// An unknown constant is an error, while etcd reads it as the first value. A transaction would then
// run under another condition than its client means.
//
// Takes time in proportion to the text that it reads, and stops at the first error.
//
// Errors: Errc::invalid_argument, in one line that names the field or the limit.
Result<std::string> message_of_json(std::string_view json, const google::protobuf::Descriptor& type,
                                    std::size_t fields_max = fields_max_for(128));

}  // namespace conclave::front
