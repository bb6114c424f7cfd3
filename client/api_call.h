#pragma once

#include <optional>
#include <string>

#include "conclave/api/calls.h"
#include "conclave/client/raw.h"

// The calls of api/calls.h with their whole messages, for the programs that print replies, and for
// the calls that Client has no function for. They block, and have the errors of RawClient.
//
//   const auto reply = call<api::MemberListCall>(client);
namespace conclave::client {

// The part of call_at() that is the same for all calls. It is no template, so it compiles once.
Result<void> exchange_messages(Client& client, const std::string& endpoint, const char* path,
                               const google::protobuf::MessageLite& request,
                               google::protobuf::MessageLite& reply, CallKind kind,
                               const CallOptions& options);

// Sends the call once to `endpoint`; an empty `endpoint` means any endpoint. By default, only calls
// that write to the Raft log are unsafe to retry. `kind` overrides that default.
template <class Call>
Result<typename Call::Response> call_at(Client& client, const std::string& endpoint,
                                        const typename Call::Request& request = {},
                                        const CallOptions& options = {},
                                        std::optional<CallKind> kind = std::nullopt) {
  const CallKind its_kind = kind.value_or(Call::writes(request) ? CallKind::write : CallKind::read);
  typename Call::Response reply;
  const Result<void> done =
      exchange_messages(client, endpoint, Call::kPath, request, reply, its_kind, options);
  if (!done) return done.error();
  return reply;
}

template <class Call>
Result<typename Call::Response> call(Client& client, const typename Call::Request& request = {},
                                     const CallOptions& options = {},
                                     std::optional<CallKind> kind = std::nullopt) {
  return call_at<Call>(client, "", request, options, kind);
}

}  // namespace conclave::client
