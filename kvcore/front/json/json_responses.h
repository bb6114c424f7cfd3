#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "conclave/base/result.h"
#include "conclave/front/grpc/wire_field.h"

namespace conclave::front {

// Translates a call's gRPC response frames to JSON as their bytes arrive. A long response is
// translated in parts, so that neither the response nor its JSON has to be in memory whole. The
// output matches json_of_message(). In a stream, each response becomes a line {"result":…}.
class JsonResponses {
 public:
  // A message or value of up to `part_bytes` is translated in one go.
  JsonResponses(const google::protobuf::Descriptor& type, bool is_stream, std::size_t part_bytes)
      : type_(type), is_stream_(is_stream), part_bytes_(part_bytes) {}

  // Takes more input, and returns the JSON that is ready. Passes on errors of json_of_message().
  Result<std::string> add(std::string_view bytes);

 private:
  // A long message that has been partly translated.
  struct Level {
    const google::protobuf::Descriptor* type;
    std::uint64_t left_bytes;
    const google::protobuf::FieldDescriptor* last = nullptr;  // the field that was written last
  };

  // Each of these four functions returns false if it needs more input.
  Result<bool> translate_next();
  Result<bool> begin_response();
  Result<bool> translate_fields(const WireField& first);
  bool translate_value();

  void begin_member(const google::protobuf::FieldDescriptor& field);
  void end_level();

  const google::protobuf::Descriptor& type_;
  const bool is_stream_;
  const std::size_t part_bytes_;
  std::string held_;       // bytes that are not translated yet
  std::string_view rest_;  // the untranslated part of held_; valid only during add()
  std::string text_;
  std::vector<Level> levels_;
  std::uint64_t value_bytes_ = 0;  // the bytes left in a long value that is partly translated
};

}  // namespace conclave::front
