#include "conclave/cli/format/json_text.h"

#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <google/protobuf/descriptor.h>

#include "conclave/api/wire_names.h"
#include "conclave/base/bytes.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/display.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

// response_put -> ResponsePut
std::string camel_case(const std::string& name) {
  std::vector<std::string> words = absl::StrSplit(name, '_', absl::SkipEmpty());
  for (std::string& word : words) word.front() = absl::ascii_toupper(word.front());
  return joined(words, "");
}

Json text_of(const FieldDescriptor* field, const std::string& text) {
  if (field->type() == FieldDescriptor::TYPE_BYTES) return base64(text);
  return text;
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the message
Json element(const Message& message, const FieldDescriptor* field, int index) {
  const Reflection* reflection = message.GetReflection();
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return to_json(reflection->GetRepeatedMessage(message, field, index));
    case FieldDescriptor::CPPTYPE_STRING:
      return text_of(field, reflection->GetRepeatedString(message, field, index));
    case FieldDescriptor::CPPTYPE_ENUM:
      return reflection->GetRepeatedEnumValue(message, field, index);
    default:
      return reflection->GetRepeatedInt64(message, field, index);
  }
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the message
Json single(const Message& message, const FieldDescriptor* field) {
  const Reflection* reflection = message.GetReflection();
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return to_json(reflection->GetMessage(message, field));
    case FieldDescriptor::CPPTYPE_STRING:
      return text_of(field, reflection->GetString(message, field));
    case FieldDescriptor::CPPTYPE_ENUM:
      return reflection->GetEnumValue(message, field);
    case FieldDescriptor::CPPTYPE_BOOL:
      return reflection->GetBool(message, field);
    case FieldDescriptor::CPPTYPE_INT32:
      return reflection->GetInt32(message, field);
    case FieldDescriptor::CPPTYPE_UINT32:
      return reflection->GetUInt32(message, field);
    case FieldDescriptor::CPPTYPE_UINT64:
      return reflection->GetUInt64(message, field);
    default:
      return reflection->GetInt64(message, field);
  }
}

// The hexadecimal form of an id that commands take; "" for any other field. Many readers of JSON
// round numbers above 2^53, and ids are larger.
std::string id_text(const Message& message, const FieldDescriptor* field) {
  const Reflection* reflection = message.GetReflection();
  const std::string_view name = field->name();
  if (name == "lease") return lease_text(reflection->GetInt64(message, field));
  if (field->cpp_type() != FieldDescriptor::CPPTYPE_UINT64) return {};
  if (name != "ID" && name != "memberID" && name != "leader") return {};
  return hex(reflection->GetUInt64(message, field));
}

}  // namespace

// NOLINTNEXTLINE(misc-no-recursion): as deep as the message
Json to_json(const Message& message) {
  const auto* descriptor = message.GetDescriptor();
  const Reflection* reflection = message.GetReflection();
  Json out = Json::object();
  for (int i = 0; i < descriptor->field_count(); ++i) {
    const FieldDescriptor* field = descriptor->field(i);
    if (api::is_own_field(*field)) continue;
    if (field->is_repeated()) {
      const int size = reflection->FieldSize(message, field);
      if (size == 0) continue;
      Json elements = Json::array();
      for (int at = 0; at < size; ++at) elements.push(element(message, field, at));
      out.add(std::string(field->name()), elements);
      continue;
    }
    if (!reflection->HasField(message, field)) continue;
    if (const auto* choice = field->containing_oneof()) {
      out.add(camel_case(std::string(choice->name())),
              Json::object().add(camel_case(std::string(field->name())), single(message, field)));
    } else {
      out.add(std::string(field->name()), single(message, field));
      const std::string id = id_text(message, field);
      if (!id.empty()) out.add(std::string(field->name()) + "_hex", id);
    }
  }
  return out;
}

}  // namespace conclave::cli
