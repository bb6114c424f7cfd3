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
// It also accepts these forms, which etcd refuses and release 0.1 carried out, and then sets
// `*is_lenient`:
//
// - the syntax that as_standard_json() rewrites;
// - a boolean in a string, a number in a string with a plus or a line end, a constant in small
//   letters, and base64 with blanks or with dots as padding;
// - ASC and DESC as the order, and an empty constant outside of compares;
// - a single item in the place of a list, a list within a list, and a null in a list;
// - a field that is given twice: the last value counts, and lists are joined.
//
// An unknown constant and a null among compares are errors, since the transaction would run under
// another condition than its client means.
//
// Takes time in proportion to the text that it reads, and stops at the first error.
//
// Errors: Errc::invalid_argument, in one line that names the field or the limit.
Result<std::string> message_of_json(std::string_view json, const google::protobuf::Descriptor& type,
                                    std::size_t fields_max = fields_max_for(128),
                                    bool* is_lenient = nullptr);

}  // namespace conclave::front
