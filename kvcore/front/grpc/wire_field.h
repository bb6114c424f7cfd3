#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace conclave::front {

// The tag and size of an encoded protobuf field. It lets code scan a message without decoding it.
struct WireField {
  enum Type { varint = 0, fixed64 = 1, delimited = 2, group = 3, group_end = 4, fixed32 = 5 };

  int number = 0;
  int type = varint;
  std::size_t head_bytes = 0;  // the size of the tag plus the varint (a length or a value) after it
  std::uint64_t body_bytes = 0;

  std::uint64_t size() const { return head_bytes + body_bytes; }
  bool is_within(std::string_view bytes) const { return size() <= bytes.size(); }
  std::string_view body(std::string_view bytes) const {
    return bytes.substr(head_bytes, body_bytes);
  }
};

inline std::optional<std::uint64_t> read_varint(std::string_view bytes, std::size_t& at) {
  std::uint64_t value = 0;
  for (int shift = 0; shift < 64 && at < bytes.size(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes[at++]);
    value |= std::uint64_t{byte & 127U} << shift;
    if (byte < 128) return value;
  }
  return std::nullopt;
}

// Parses the first field's head, or returns nullopt if it is truncated or malformed. The field's
// body may be incomplete.
inline std::optional<WireField> first_field(std::string_view bytes) {
  WireField field;
  const auto tag = read_varint(bytes, field.head_bytes);
  if (!tag) return std::nullopt;
  // Truncate the tag to 32 bits, as protobuf's own parser does.
  field.number = static_cast<int>(static_cast<std::uint32_t>(*tag) >> 3);
  field.type = static_cast<int>(*tag & 7);
  if (field.type == WireField::fixed64) field.body_bytes = 8;
  if (field.type == WireField::fixed32) field.body_bytes = 4;
  if (field.type != WireField::varint && field.type != WireField::delimited) return field;
  const auto value = read_varint(bytes, field.head_bytes);
  if (!value || (field.type == WireField::delimited && *value > INT32_MAX)) return std::nullopt;
  if (field.type == WireField::delimited) field.body_bytes = *value;
  return field;
}

}  // namespace conclave::front
