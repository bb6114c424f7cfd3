#include "conclave/client/api_call.h"

namespace conclave::client {

Result<void> exchange_messages(Client& client, const std::string& endpoint, const char* path,
                               const google::protobuf::MessageLite& request,
                               google::protobuf::MessageLite& reply, CallKind kind,
                               const CallOptions& options) {
  RawClient raw(client);
  const Result<std::string> bytes =
      endpoint.empty() ? raw.call(path, request.SerializeAsString(), kind, options)
                       : raw.call_at(endpoint, path, request.SerializeAsString(), kind, options);
  if (!bytes) return bytes.error();
  if (!reply.ParseFromString(*bytes)) return Error{Errc::refused, "the reply cannot be read"};
  return {};
}

}  // namespace conclave::client
