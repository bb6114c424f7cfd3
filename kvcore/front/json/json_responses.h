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

// Translates the framed responses of a call to JSON, in whatever pieces their bytes come. A long
// response is translated part by part, so that neither it nor its text has to be in memory whole.
// The text is that of json_of_message(); in a stream each response is a line {"result":…}.
class JsonResponses {
 public:
  // A message or value of up to `part_bytes` is translated in one go.
  JsonResponses(const google::protobuf::Descriptor& type, bool is_stream, std::size_t part_bytes)
      : type_(type), is_stream_(is_stream), part_bytes_(part_bytes) {}

  // Returns the text for as much as can be translated now. Errors: those of json_of_message().
  Result<std::string> add(std::string_view bytes);

 private:
  // A long message whose text has begun.
  struct Level {
    const google::protobuf::Descriptor* type;
    std::uint64_t left_bytes;
    const google::protobuf::FieldDescriptor* last = nullptr;  // the field that was written last
  };

  // Each returns false if it needs more bytes.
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
  std::string_view rest_;  // of held_, during add()
  std::string text_;
  std::vector<Level> levels_;
  std::uint64_t value_bytes_ = 0;  // left of a long value whose text has begun
};

}  // namespace conclave::front
