#pragma once

#include <string>
#include <utility>

#include <google/protobuf/unknown_field_set.h>

// These functions move long strings into and out of unknown fields. They are templates so that they
// can detect older protobuf versions, which give mutable access to a field's string.
namespace conclave::front {

template <class UnknownFieldSet>
void add_unknown_field(UnknownFieldSet& fields, int number, std::string bytes) {
  if constexpr (requires { fields.AddLengthDelimited(number); }) {
    *fields.AddLengthDelimited(number) = std::move(bytes);
  } else {
    // Copy, because clang cannot link the moving overload from a protobuf that gcc has built.
    fields.AddLengthDelimited(number, bytes);
  }
}

template <class UnknownField>
std::string take_unknown_field(UnknownField& field) {
  if constexpr (requires { field.mutable_length_delimited(); }) {
    return std::move(*field.mutable_length_delimited());
  } else {
    std::string bytes(field.length_delimited());
    // Assign a heap-allocated string to free the old buffer. An empty string would keep the buffer.
    std::string small;
    small.reserve(small.capacity() + 1);
    field.set_length_delimited(std::move(small));
    return bytes;
  }
}

}  // namespace conclave::front
