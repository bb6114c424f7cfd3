#include "conclave/api/wire_names.h"

namespace conclave::api {
namespace {

constexpr std::string_view kOwnPrefix = "conclave.";
// A namespace conclave::grpc would hide gRPC's.
constexpr std::string_view kOwnHealth = "healthpb.";
constexpr std::string_view kWireHealth = "grpc.health.v1.";

std::string with_prefix_replaced(std::string_view name, std::string_view from,
                                 std::string_view to) {
  return name.starts_with(from) ? std::string(to).append(name.substr(from.size()))
                                : std::string(name);
}

}  // namespace

const google::protobuf::MethodDescriptor* find_method(std::string_view name) {
  return google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
      std::string(kOwnPrefix) + with_prefix_replaced(name, kWireHealth, kOwnHealth));
}

std::string path_of(const google::protobuf::MethodDescriptor& method) {
  std::string_view service = method.service()->full_name();
  service.remove_prefix(kOwnPrefix.size());
  return std::string("/")
      .append(with_prefix_replaced(service, kOwnHealth, kWireHealth))
      .append("/")
      .append(method.name());
}

}  // namespace conclave::api
