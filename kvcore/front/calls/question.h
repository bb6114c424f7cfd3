#pragma once

#include <memory>
#include <utility>

#include "conclave/api/credentials.h"
#include "conclave/api/errors.h"
#include "conclave/front/calls/calls.h"

namespace conclave::front {

// Submits an internal request from the front to the handler, without a user. `then` gets the
// reply and the response. It runs on the loop's thread, or never if that thread has exited.
template <class ApiCall, class Then>
void ask(const std::shared_ptr<Calls>& calls, typename ApiCall::Request request, Then then) {
  static const api::Credentials kMember{.is_member = true};
  struct Question {
    typename ApiCall::Request request;
    typename ApiCall::Response response;
  };
  auto question = std::make_shared<Question>();
  question->request = std::move(request);
  calls->handler.submit(
      ApiCall{{&question->request, &question->response, &kMember}},
      [mailbox = calls->mailbox, question, then](api::Reply<void> reply) {
        mailbox->run([question, then, reply] { then(reply, question->response); });
      });
}

}  // namespace conclave::front
