#include "conclave/front/json/json_request.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <google/protobuf/unknown_field_set.h>
#include <nlohmann/json.hpp>

#include "conclave/api/wire_names.h"
#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/front/grpc/unknown_fields.h"

namespace conclave::front {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

struct WholeNumber {
  bool is_negative = false;
  std::uint64_t magnitude = 0;
};

// Parses a JSON number that is an integer, such as 15, 15.0 or 1.5e1. A double would round it.
std::optional<WholeNumber> whole_number_in(std::string_view text) {
  const bool is_negative = text.starts_with('-');
  if (is_negative) text.remove_prefix(1);
  std::optional<std::int16_t> exponent = 0;
  if (const std::size_t mark = text.find_first_of("eE"); mark != std::string_view::npos) {
    const bool has_plus = text.substr(mark + 1).starts_with('+');
    exponent = parse_integer<std::int16_t>(text.substr(mark + (has_plus ? 2 : 1)));
    text = text.substr(0, mark);
  }
  const std::size_t point = std::min(text.find('.'), text.size());
  if (!exponent || point == 0 || point + 1 == text.size()) return std::nullopt;
  std::string digits(text.substr(0, point));
  if (point < text.size()) digits += text.substr(point + 1);
  // The number of digits before the decimal point. Capped, since 20 more zeros overflow anyway.
  const auto whole = static_cast<std::size_t>(
      std::clamp<std::int64_t>(static_cast<std::int64_t>(point) + *exponent, 0,
                               static_cast<std::int64_t>(digits.size()) + 20));
  if (digits.find_first_not_of('0', whole) != std::string::npos) return std::nullopt;
  digits.resize(whole, '0');
  const auto magnitude = parse_integer<std::uint64_t>("0" + digits);
  if (!magnitude) return std::nullopt;
  return WholeNumber{is_negative, *magnitude};
}

bool fits(const WholeNumber& number, FieldDescriptor::Type type) {
  const std::uint64_t lower = number.is_negative ? 1 : 0;
  switch (type) {
    case FieldDescriptor::TYPE_INT64:
      return number.magnitude <= std::uint64_t{INT64_MAX} + lower;
    case FieldDescriptor::TYPE_INT32:
    case FieldDescriptor::TYPE_ENUM:
      return number.magnitude <= std::uint64_t{INT32_MAX} + lower;
    case FieldDescriptor::TYPE_UINT64:
      return !number.is_negative || number.magnitude == 0;
    case FieldDescriptor::TYPE_UINT32:
      return number.magnitude <= (number.is_negative ? 0 : UINT32_MAX);
    default:
      return false;
  }
}

std::optional<std::string> bytes_in_base64(const std::string& text) {
  // Reject these characters here, because Abseil would skip blanks and treat a dot as padding.
  for (const char wrong : {' ', '\t', '\v', '\f', '.'}) {
    if (text.contains(wrong)) return std::nullopt;
  }
  std::string bytes;
  if (absl::Base64Unescape(text, &bytes) || absl::WebSafeBase64Unescape(text, &bytes)) return bytes;
  return std::nullopt;
}

// Gets the parts of a JSON text from the parser, and encodes the message. A function that returns
// false stops the parser.
class RequestEncoder final : public nlohmann::json::json_sax_t {
 public:
  RequestEncoder(const Descriptor& type, std::size_t fields_max)
      : type_(type), fields_max_(fields_max) {}

  std::string take_message() { return std::move(message_); }
  const std::string& error() const { return error_; }

  bool null() override {
    if (is_ignored()) return true;
    return (!levels_.empty() && !levels_.back().is_in_list) || wrong_value();
  }
  bool boolean(bool value) override {
    if (is_ignored()) return true;
    if (!expects(FieldDescriptor::TYPE_BOOL)) return wrong_value();
    return add_varint(value ? 1 : 0);
  }
  bool number_integer(std::int64_t value) override {
    const auto bits = static_cast<std::uint64_t>(value);
    return is_ignored() || add_number(WholeNumber{value < 0, value < 0 ? 0 - bits : bits});
  }
  bool number_unsigned(std::uint64_t value) override {
    return is_ignored() || add_number(WholeNumber{false, value});
  }
  bool number_float(double, const std::string& text) override {
    return is_ignored() || add_number(whole_number_in(text));
  }
  bool binary(nlohmann::json::binary_t&) override { return wrong_value(); }

  bool string(std::string& text) override {
    if (is_ignored()) return true;
    if (expects(FieldDescriptor::TYPE_STRING)) return add_bytes(std::move(text));
    if (expects(FieldDescriptor::TYPE_BYTES)) return add_base64(text);
    if (expects(FieldDescriptor::TYPE_ENUM)) return add_constant(text);
    return add_number(whole_number_in(text));
  }

  bool start_object(std::size_t) override {
    if (!descend()) return false;
    if (is_ignored()) return ignore_level();
    if (!levels_.empty() && !expects(FieldDescriptor::TYPE_MESSAGE)) return wrong_value();
    const Descriptor* type = levels_.empty() ? &type_ : levels_.back().field->message_type();
    levels_.emplace_back().type = type;
    return true;
  }
  bool end_object() override {
    if (ascend()) return true;
    std::string message;
    if (!levels_.back().values.SerializeToString(&message)) return fail("the request is too large");
    levels_.pop_back();
    if (!levels_.empty()) return add_bytes(std::move(message));
    message_ = std::move(message);
    return true;
  }
  bool start_array(std::size_t) override {
    if (!descend()) return false;
    if (is_ignored()) return ignore_level();
    if (levels_.empty() || !levels_.back().field->is_repeated()) return wrong_value();
    return !std::exchange(levels_.back().is_in_list, true) || wrong_value();
  }
  bool end_array() override {
    if (!ascend()) levels_.back().is_in_list = false;
    return true;
  }

  bool key(std::string& name) override {
    if (ignored_levels_ > 0) return true;
    Level& level = levels_.back();
    level.field = nullptr;
    for (int i = 0; i < level.type->field_count() && level.field == nullptr; ++i) {
      const FieldDescriptor* field = level.type->field(i);
      if (api::is_own_field(*field)) continue;
      if (field->name() == name || field->json_name() == name) level.field = field;
    }
    // As in etcd, the last value counts if a field is given twice.
    return true;
  }

  // The parser's own error message is not used, since it may quote any amount of the request.
  bool parse_error(std::size_t position, const std::string&,
                   const nlohmann::json::exception&) override {
    return fail(formatted("the request is not valid JSON, at byte {}", position));
  }

 private:
  // A JSON object whose closing brace has not been read yet.
  struct Level {
    const Descriptor* type = nullptr;
    google::protobuf::UnknownFieldSet values;
    const FieldDescriptor* field = nullptr;  // of the next value; null: an unknown one
    bool is_in_list = false;
    std::uint64_t chosen = 0;  // a bit for each oneof
  };

  static bool is_first(std::uint64_t& bits, int index) {
    CONCLAVE_CHECK(index < 64, "a message with more fields than bits");
    const std::uint64_t bit = std::uint64_t{1} << index;
    return (std::exchange(bits, bits | bit) & bit) == 0;
  }

  bool is_ignored() const { return !levels_.empty() && levels_.back().field == nullptr; }
  bool ignore_level() {
    ++ignored_levels_;
    return true;
  }
  bool descend() {
    return ++depth_ <= kJsonDepthMax ||
           fail(formatted("the request is nested more than {} levels deep", kJsonDepthMax));
  }
  // Leaves an object or array. Returns true if it was inside an unknown field, and so was ignored.
  bool ascend() {
    --depth_;
    if (ignored_levels_ == 0) return false;
    --ignored_levels_;
    return true;
  }

  bool expects(FieldDescriptor::Type type) const {
    if (levels_.empty()) return false;
    const Level& level = levels_.back();
    return level.field->type() == type && level.field->is_repeated() == level.is_in_list;
  }

  bool add_base64(const std::string& text) {
    std::optional<std::string> bytes = bytes_in_base64(text);
    return bytes ? add_bytes(*std::move(bytes)) : wrong_value();
  }
  bool add_constant(const std::string& name) {
    const auto* value =
        levels_.back().field->enum_type()->FindValueByName(absl::AsciiStrToUpper(name));
    if (value == nullptr) {
      const auto number = parse_integer<std::uint32_t>(name);
      return number ? add_number(WholeNumber{false, *number}) : wrong_value();
    }
    // etcd reads every unknown name as the first value, so accept that value in any letter case.
    if (value->name() != name && value->index() != 0) return wrong_value();
    return add_varint(static_cast<std::uint64_t>(value->number()));
  }

  bool add_number(std::optional<WholeNumber> number) {
    if (!number || levels_.empty()) return wrong_value();
    const FieldDescriptor::Type type = levels_.back().field->type();
    if (!expects(type) || !fits(*number, type)) return wrong_value();
    return add_varint(number->is_negative ? 0 - number->magnitude : number->magnitude);
  }
  bool add_varint(std::uint64_t value) {
    levels_.back().values.AddVarint(levels_.back().field->number(), value);
    return count_value();
  }
  bool add_bytes(std::string bytes) {
    add_unknown_field(levels_.back().values, levels_.back().field->number(), std::move(bytes));
    return count_value();
  }
  bool count_value() {
    Level& level = levels_.back();
    const auto* choice = level.field->containing_oneof();
    if (choice != nullptr && !is_first(level.chosen, choice->index())) {
      return fail("the field \"" + std::string(level.field->name()) +
                  "\" excludes one that is given before it");
    }
    return ++fields_ <= fields_max_ ||
           fail(formatted("the request has more than {} fields (--max-txn-ops)", fields_max_));
  }

  bool wrong_value() {
    if (levels_.empty()) return fail("the request is not a JSON object");
    const FieldDescriptor& field = *levels_.back().field;
    std::string wanted(field.type_name());
    if (field.type() == FieldDescriptor::TYPE_BYTES) wanted = "base64";
    if (field.type() == FieldDescriptor::TYPE_MESSAGE) wanted = "{...}";
    if (field.type() == FieldDescriptor::TYPE_ENUM) wanted = field.enum_type()->name();
    return fail(formatted("invalid value for the field \"{}\": expected {}{}", field.name(),
                          field.is_repeated() ? "a list of " : "", wanted));
  }
  bool fail(std::string why) {
    error_ = std::move(why);
    return false;
  }

  const Descriptor& type_;
  const std::size_t fields_max_;
  std::deque<Level> levels_;
  std::size_t depth_ = 0;           // objects and arrays
  std::size_t ignored_levels_ = 0;  // how many of these are inside an unknown field
  std::size_t fields_ = 0;
  std::string message_;
  std::string error_;
};

}  // namespace

Result<std::string> message_of_json(std::string_view json, const Descriptor& type,
                                    std::size_t fields_max) {
  RequestEncoder encoder(type, fields_max);
  if (!nlohmann::json::sax_parse(json, &encoder)) {
    return Error{Errc::invalid_argument, encoder.error()};
  }
  return encoder.take_message();
}

}  // namespace conclave::front
