#include "conclave/front/json/json_responses.h"

#include <algorithm>
#include <utility>

#include "conclave/api/wire_names.h"
#include "conclave/base/text/base64.h"
#include "conclave/front/grpc/grpc_frame.h"
#include "conclave/front/json/json_message.h"

namespace conclave::front {

Result<std::string> JsonResponses::add(std::string_view bytes) {
  rest_ = held_.append(bytes);
  while (true) {
    const Result<bool> went_on = translate_next();
    if (!went_on) return went_on.error();
    if (!*went_on) break;
  }
  std::string(rest_).swap(held_);
  return std::exchange(text_, {});
}

Result<bool> JsonResponses::translate_next() {
  if (value_bytes_ > 0) return translate_value();
  if (levels_.empty()) return begin_response();
  if (levels_.back().left_bytes == 0) {
    end_level();
    return true;
  }
  const std::optional<WireField> next = first_field(rest_);
  if (!next) return false;
  if (next->size() > levels_.back().left_bytes) {
    return Error{Errc::refused, "the answer cannot be decoded"};
  }
  const auto* field = levels_.back().type->FindFieldByNumber(next->number);
  const bool can_be_cut = field != nullptr && !api::is_own_field(*field) &&
                          (field->message_type() != nullptr || field->type() == field->TYPE_BYTES);
  if (next->body_bytes <= part_bytes_ || !can_be_cut) return translate_fields(*next);
  begin_member(*field);
  levels_.back().left_bytes -= next->size();
  rest_.remove_prefix(next->head_bytes);
  if (field->message_type() != nullptr) {
    text_ += '{';
    levels_.push_back({field->message_type(), next->body_bytes});
  } else {
    text_ += '"';
    value_bytes_ = next->body_bytes;
  }
  return true;
}

Result<bool> JsonResponses::begin_response() {
  if (rest_.size() < kFrameHeadBytes) return false;
  const std::size_t size = message_bytes(rest_);
  const bool is_short = size <= part_bytes_;
  if (is_short && rest_.size() < kFrameHeadBytes + size) return false;
  rest_.remove_prefix(kFrameHeadBytes);
  if (is_stream_) text_ += R"({"result":)";
  if (!is_short) {
    text_ += '{';
    levels_.push_back({&type_, size});
    return true;
  }
  const Result<std::string> json = json_of_message(rest_.substr(0, size), type_);
  if (!json) return json.error();
  rest_.remove_prefix(size);
  text_ += *json;
  if (is_stream_) text_ += "}\n";
  return true;
}

// Translates the first field, and any further elements of the same list that have arrived. They are
// translated as a message of their own, whose JSON is {"name":value} or {"name":[values]}.
Result<bool> JsonResponses::translate_fields(const WireField& first) {
  Level& level = levels_.back();
  const std::string_view own = rest_.substr(0, level.left_bytes);
  if (!first.is_within(own)) return false;
  std::size_t size = first.size();
  while (const std::optional<WireField> next = first_field(own.substr(size))) {
    const bool joins = next->number == first.number && next->body_bytes <= part_bytes_;
    if (!joins || !next->is_within(own.substr(size))) break;
    size += next->size();
  }
  const Result<std::string> json = json_of_message(own.substr(0, size), *level.type);
  if (!json) return json.error();
  rest_.remove_prefix(size);
  level.left_bytes -= size;
  const auto* field = level.type->FindFieldByNumber(first.number);
  const std::size_t colon = json->find(':');
  if (field == nullptr || colon == std::string::npos) return true;
  begin_member(*field);
  const std::size_t brackets = field->is_repeated() ? 1 : 0;
  text_.append(*json, colon + 1 + brackets, json->size() - colon - 2 - 2 * brackets);
  return true;
}

bool JsonResponses::translate_value() {
  std::size_t size = std::min<std::uint64_t>(rest_.size(), value_bytes_);
  if (size < value_bytes_) size -= size % 3;  // no padding before the end
  if (size == 0) return false;
  text_ += base64(rest_.substr(0, size));
  rest_.remove_prefix(size);
  value_bytes_ -= size;
  if (value_bytes_ == 0) text_ += '"';
  return true;
}

void JsonResponses::begin_member(const google::protobuf::FieldDescriptor& field) {
  const auto* last = std::exchange(levels_.back().last, &field);
  if (last != nullptr && last != &field && last->is_repeated()) text_ += ']';
  if (last != nullptr) text_ += ',';
  if (last == &field && field.is_repeated()) return;
  text_ += '"' + std::string(field.name()) + (field.is_repeated() ? "\":[" : "\":");
}

void JsonResponses::end_level() {
  const auto* last = levels_.back().last;
  text_ += last != nullptr && last->is_repeated() ? "]}" : "}";
  levels_.pop_back();
  if (levels_.empty() && is_stream_) text_ += "}\n";
}

}  // namespace conclave::front
