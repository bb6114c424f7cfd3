#include "conclave/front/json/json_message.h"

#include <memory>

#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>
#include <nlohmann/json.hpp>

#include "conclave/api/wire_names.h"
#include "conclave/base/check.h"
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
  for (int i = 0; i < type.field_count(); ++i) {
    if (api::is_own_field(*type.field(i)))
      decoded->GetReflection()->ClearField(decoded.get(), type.field(i));
  }
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  const auto printed = google::protobuf::util::MessageToJsonString(*decoded, &json, options);
  if (!printed.ok()) return Error{Errc::refused, std::string(printed.message())};
  return json;
}

std::string quoted_json(std::string_view text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace conclave::front
