#pragma once

#include <string>
#include <utility>

#include <google/protobuf/unknown_field_set.h>

// Moves long strings into and out of unknown fields. An older protobuf hands out a field's string,
// and a current one does not. These are templates only so that they can ask which one they have.
namespace conclave::front {

template <class UnknownFieldSet>
void add_unknown_field(UnknownFieldSet& fields, int number, std::string bytes) {
  if constexpr (requires { fields.AddLengthDelimited(number); }) {
    *fields.AddLengthDelimited(number) = std::move(bytes);
  } else {
    // The overload that moves does not link if protobuf was built by gcc, and this by clang.
    fields.AddLengthDelimited(number, bytes);
  }
}

template <class UnknownField>
std::string take_unknown_field(UnknownField& field) {
  if constexpr (requires { field.mutable_length_delimited(); }) {
    return std::move(*field.mutable_length_delimited());
  } else {
    std::string bytes(field.length_delimited());
    // An empty string would leave the old buffer allocated, and the response would be held twice.
    std::string small;
    small.reserve(small.capacity() + 1);
    field.set_length_delimited(std::move(small));
    return bytes;
  }
}

}  // namespace conclave::front
