#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

#include <google/protobuf/message.h>

#include "conclave/api/calls.h"
#include "conclave/replica/core.h"
#include "conclave/replica/reads/reads.h"

namespace conclave::replica {

// Calls that this member makes to itself, as steps of a longer call of a client. They are carried
// out like calls of clients, so that rights and refusals are the same as if the client itself had
// made each of them.
class OwnCalls {
 public:
  using CarryOut = std::function<void(RequestId id, const api::AnyCall& call, Instant now,
                                      std::optional<Instant> deadline)>;

  // The client for which a call is made.
  struct Client {
    // The response that the client waits for; null if the client has gone.
    const google::protobuf::Message* response = nullptr;
    const api::Credentials* credentials = nullptr;  // make() copies them
  };
  template <class ApiCall>
  static Client client_of(const ApiCall& call) {
    return {call.response, call.credentials};
  }

  // `carry_out` takes a call as if it were a client's.
  OwnCalls(Core& core, CarryOut carry_out) : core_(core), carry_out_(std::move(carry_out)) {}

  // Makes the call. A later proceed() calls `then` with the reply, the response and the time. A
  // write is given up at `deadline`, by default when a client's write would be.
  template <class ApiCall, class Then>
  void make(const Client& client, typename ApiCall::Request request, Instant now, Then then,
            std::optional<Instant> deadline = std::nullopt) {
    struct Messages {
      typename ApiCall::Request request;
      typename ApiCall::Response response;
      std::optional<api::Credentials> credentials;
    };
    const auto messages = std::make_shared<Messages>();
    messages->request = std::move(request);
    if (client.credentials != nullptr) messages->credentials = *client.credentials;
    const api::Credentials* shown = messages->credentials ? &*messages->credentials : nullptr;
    const RequestId id = kOwnCall | next_++;
    calls_[id] = {client.response, &messages->response,
                  [messages, then = std::move(then)](api::Reply<void> reply, Instant later) {
                    then(reply, std::as_const(messages->response), later);
                  }};
    if (client.response != nullptr) by_client_[client.response] = id;
    carry_out_(id, ApiCall{{&messages->request, &messages->response, shown}}, now, deadline);
  }

  // Calls `then` for each call that has been answered.
  void proceed(Instant now) {
    while (has_more()) {
      for (const Answer& answer : std::exchange(core_.own_answers, {})) {
        const auto call = calls_.extract(answer.id);
        CONCLAVE_CHECK(!call.empty(), "each call is answered once");
        by_client_.erase(call.mapped().client_response);
        call.mapped().then(answer.reply, now);
      }
    }
  }
  bool has_more() const { return !core_.own_answers.empty(); }

  // To be called when the client that waits for `response` has gone. Returns the response of the
  // own call that is under way for this client; null if there is none.
  const google::protobuf::Message* forget(const google::protobuf::Message* response) {
    const auto known = by_client_.extract(response);
    if (known.empty()) return nullptr;
    Call& call = calls_.at(known.mapped());
    call.client_response = nullptr;
    return call.response;
  }

 private:
  struct Call {
    const google::protobuf::Message* client_response = nullptr;
    const google::protobuf::Message* response = nullptr;
    std::function<void(api::Reply<void>, Instant now)> then;
  };

  Core& core_;
  const CarryOut carry_out_;
  std::map<RequestId, Call> calls_;
  // Maps a client's response to the one own call that is in flight for it.
  std::unordered_map<const google::protobuf::Message*, RequestId> by_client_;
  RequestId next_ = 0;
};

}  // namespace conclave::replica
