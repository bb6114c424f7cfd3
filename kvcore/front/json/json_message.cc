#include "conclave/front/json/json_message.h"

#include <memory>
#include <utility>

#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>

#include "conclave/base/check.h"
#include "conclave/base/text/utf8.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {
namespace {

std::unique_ptr<google::protobuf::Message> new_message(const google::protobuf::Descriptor& type) {
  const auto* prototype =
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type);
  CONCLAVE_CHECK(prototype != nullptr, "a message type without code");
  return std::unique_ptr<google::protobuf::Message>(prototype->New());
}

}  // namespace

Result<std::string> json_of_message(std::string_view message,
                                    const google::protobuf::Descriptor& type) {
  const auto decoded = new_message(type);
  if (!decode(message, *decoded)) return Error{Errc::refused, "the answer cannot be decoded"};
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  const auto printed = google::protobuf::util::MessageToJsonString(*decoded, &json, options);
  if (!printed.ok()) return Error{Errc::refused, std::string(printed.message())};
  return json;
}

std::string quoted_json(std::string_view text) {
  constexpr std::string_view kHex = "0123456789abcdef";
  std::string quoted = "\"";
  for (const char character : as_utf8(text)) {
    const auto byte = static_cast<unsigned char>(character);
    if (byte == '"' || byte == '\\') {
      quoted += {'\\', character};
    } else if (byte < ' ') {
      quoted += {'\\', 'u', '0', '0', kHex[byte >> 4], kHex[byte & 15]};
    } else {
      quoted += character;
    }
  }
  return quoted += '"';
}

}  // namespace conclave::front
