#pragma once

#include <string>
#include <utility>

#include "conclave/client/raw.h"

namespace conclave::console {

// Makes a call that only reads and that Client has no function for. `endpoint`: empty for any.
template <class Reply, class Request>
Result<Reply> ask(Client& client, const std::string& endpoint, const char* method,
                  const Request& request, const CallOptions& options) {
  RawClient raw(client);
  std::string message = request.SerializeAsString();
  const Result<std::string> bytes =
      endpoint.empty() ? raw.call(method, std::move(message), CallKind::read, options)
                       : raw.call_at(endpoint, method, std::move(message), CallKind::read, options);
  if (!bytes) return bytes.error();
  Reply reply;
  if (!reply.ParseFromString(*bytes)) return Error{Errc::refused, "the reply cannot be read"};
  return reply;
}

}  // namespace conclave::console
