#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <utility>

#include "conclave/api/response_room.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/api/watch_message.h"
#include "conclave/front/calls/call_sink.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/memory_budget.h"

namespace conclave::front {
namespace {

// Charges the watch response for a very large revision to the stream's connection, while the node
// builds that response. Like a long range, the response waits for memory and may overcommit the
// budget. Once the response is complete, the HTTP session accounts for it.
//
// Thread-safe: the node may make the next response while the front sends the last.
class WatchRoom final : public api::ResponseRoom {
 public:
  explicit WatchRoom(std::shared_ptr<BudgetShare> share)
      : share_(std::move(share)), charge_(*share_, MemoryKind::response) {}
  ~WatchRoom() { share_->end_overcommit(&overcommit_); }
  WatchRoom(const WatchRoom&) = delete;
  WatchRoom& operator=(const WatchRoom&) = delete;

  // Call this when the client has read everything that was sent to it.
  void drained() {
    const std::lock_guard lock(mutex_);
    if (charge_.bytes() == 0) share_->end_overcommit(&overcommit_);
  }
  void close() {
    is_closed_ = true;
    drained();
  }

  std::uint64_t client() const override { return share_->number(); }
  Verdict ask() const override {
    if (is_closed_) return Verdict::refuse;
    return share_->may_grow(&overcommit_) ? Verdict::go : Verdict::wait;
  }
  void grew(std::uint64_t bytes, bool is_complete) override {
    const std::lock_guard lock(mutex_);
    charge_.set(bytes);
    if (bytes >= kShortBytes) share_->note_growth(&overcommit_, bytes);
    if (!is_complete) return;
    share_->note_completion(&overcommit_);
    // If nothing will be sent, drained() is never called, so end the overcommit here.
    if (bytes == 0 || is_closed_) share_->end_overcommit(&overcommit_);
    overcommit_.ticket = 0;
    charge_.set(0);
  }
  void start_over() override { grew(0, true); }
  bool is_long() const override { return true; }

 private:
  const std::shared_ptr<BudgetShare> share_;
  OvercommitRequest overcommit_;
  std::mutex mutex_;  // for charge_
  Charge charge_;
  std::atomic<bool> is_closed_{false};
};

// Serves the call Watch. The core delivers a batch of responses without waiting for the client. The
// next batch comes once all responses are sent and the Pacer allows it. The core encodes the
// responses, and streams share their bytes.
class WatchCall final : public GrpcCall {
 public:
  WatchCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override {
    stream_.reset();
    end(reason);
  }

 private:
  // The maximum number of requests that may be in flight to the core.
  static constexpr int kRequestsMax = 64;
  // Bounds the memory of unsent responses. The core delivers one batch at a time, so a stream
  // should never reach this limit. If it does, the server ends it and the client resumes.
  static constexpr int kUnacknowledgedMax = 4096;

  friend class CallSink<WatchCall>;
  static constexpr bool kAsksWhenTold = false;

  void on_open() override {
    sink_ = std::make_shared<CallSink<WatchCall>>(calls().mailbox, *this, std::move(credentials_),
                                                  room_);
    stream_ = calls().handler.open_watch(sink_);
  }

  void on_message(std::string_view message) override {
    etcdserverpb::WatchRequest request;
    api::Outcome read = read_request(message, request);
    if (read && request.has_create_request() && client().share.retains_too_much()) {
      read = too_much_retained();
    }
    if (!read) {
      stream_.reset();
      return end(read);
    }
    if (stream_ == nullptr || request.request_union_case() == request.REQUEST_UNION_NOT_SET) return;
    requests_bytes_ += decoded_bytes();
    hold(requests_bytes_ + watchers_bytes_, MemoryKind::retained);
    if (++requests_in_flight_ >= kRequestsMax) hold_back();
    if (request.has_create_request()) {
      stream_->create(std::move(*request.mutable_create_request()));
    } else if (request.has_cancel_request()) {
      stream_->cancel(request.cancel_request().watch_id());
    } else {
      stream_->request_progress();
    }
  }

  // As in etcd, a client that sends no more requests goes on watching.
  void on_last_message() override {}

  void on_drained() override {
    room_->drained();
    const int responses = std::exchange(unacknowledged_, 0);
    if (responses == 0 || stream_ == nullptr) return;
    calls().pacer.sent(responses, [self = shared_from_this(), this] {
      if (stream_ != nullptr) stream_->acknowledge();
    });
  }

  void on_over() override {
    room_->close();
    hold(0, MemoryKind::retained);
    stream_.reset();
    if (sink_ != nullptr) sink_->forget();
  }

  void take(api::WatchBatch batch) {
    for (api::WatchMessage& message : batch.messages) {
      const std::string id = message.encoded_id();
      std::string head = frame_head(id.size() + message.body->size()) + id;
      // All holders of a shared body split its memory charge, so the batch must not keep it.
      reply(std::move(head), std::move(message.body));
      ++unacknowledged_;
    }
    if (unacknowledged_ > kUnacknowledgedMax) return end(api::Refusal::too_many_requests);
    if (batch.requests_taken > 0) {
      // The size of each request is not recorded, so reduce the total in proportion.
      const int left = std::max(requests_in_flight_ - batch.requests_taken, 0);
      requests_bytes_ = requests_bytes_ * static_cast<std::uint64_t>(left) /
                        static_cast<std::uint64_t>(left + batch.requests_taken);
    }
    requests_in_flight_ -= batch.requests_taken;
    watchers_bytes_ = batch.held_bytes;
    hold(requests_bytes_ + watchers_bytes_, MemoryKind::retained);
    if (requests_in_flight_ <= kRequestsMax / 2) read_on();
  }

  std::unique_ptr<const api::Credentials> credentials_;  // until sink_ takes them
  std::shared_ptr<CallSink<WatchCall>> sink_;
  const std::shared_ptr<WatchRoom> room_ = std::make_shared<WatchRoom>(lasting_share());
  std::unique_ptr<WatchStream> stream_;
  int requests_in_flight_ = 0;        // requests that the core has not taken yet
  int unacknowledged_ = 0;            // responses delivered since the last acknowledge()
  std::uint64_t requests_bytes_ = 0;  // the size of the requests in flight
  std::uint64_t watchers_bytes_ = 0;  // memory that the core holds for this stream
};

}  // namespace

std::shared_ptr<GrpcCall> make_watch_call(std::shared_ptr<Calls> calls, const Fields& head) {
  return std::make_shared<WatchCall>(std::move(calls), head);
}

}  // namespace conclave::front
