#pragma once

#include <memory>
#include <utility>

#include "conclave/api/credentials.h"
#include "conclave/front/connections/mailbox.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/request_handler.h"

namespace conclave::front {

// Passes the responses of a watch stream from the core to a call, on the call's thread. The core
// may hold the sink for longer than the call exists, so the call calls forget() when it ends.
//
// `Call` has take(WatchBatch) and the constant kAsksWhenTold, which says whether take() makes
// further requests of the stream. deliver() does not allow such requests, so these calls get each
// batch later, as posted work.
template <class Call>
class CallSink final : public WatchSink, public std::enable_shared_from_this<CallSink<Call>> {
 public:
  CallSink(std::shared_ptr<Mailbox> mailbox, Call& call,
           std::shared_ptr<const api::Credentials> credentials,
           std::shared_ptr<api::ResponseRoom> room = nullptr)
      : mailbox_(std::move(mailbox)),
        credentials_(std::move(credentials)),
        room_(std::move(room)),
        call_(&call) {}

  void deliver(api::WatchBatch batch) override {
    hand_on([self = this->shared_from_this(), batch = std::move(batch)]() mutable {
      if (self->call_ != nullptr) self->call_->take(std::move(batch));
    });
  }
  void close(api::Refusal reason) override {
    hand_on([self = this->shared_from_this(), reason] {
      if (self->call_ != nullptr) self->call_->end(reason);
    });
  }
  const api::Credentials* credentials() const override { return credentials_.get(); }
  std::shared_ptr<api::ResponseRoom> room() const override { return room_; }
  void forget() { call_ = nullptr; }

 private:
  template <class Work>
  void hand_on(Work work) {
    if constexpr (Call::kAsksWhenTold) {
      mailbox_->post(std::move(work));
    } else {
      mailbox_->run(std::move(work));
    }
  }

  const std::shared_ptr<Mailbox> mailbox_;
  const std::shared_ptr<const api::Credentials> credentials_;
  const std::shared_ptr<api::ResponseRoom> room_;
  Call* call_;  // only for the mailbox's thread
};

}  // namespace conclave::front
