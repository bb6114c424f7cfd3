#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/api/calls.h"
#include "conclave/api/election.pb.h"
#include "conclave/api/watch_message.h"
#include "conclave/front/calls/call_sink.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/call_room.h"

namespace conclave::front {
namespace {

// The approximate number of copies of the election's name: in the read, the watcher and the keys.
constexpr std::uint64_t kCopiesOfName = 8;

// Election.Observe: reports the leader and each value that it proclaims. While there is no leader,
// the call watches the candidates' keys and asks for the leader after each change, so that it never
// reports a candidate that did not lead.
class ObserveCall final : public GrpcCall {
 public:
  ObserveCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override {
    stream_.reset();
    end(reason);
  }

 private:
  friend class CallSink<ObserveCall>;
  static constexpr bool kAsksWhenTold = true;

  void on_message(std::string_view message) override {
    if (stream_ != nullptr) return;
    v3electionpb::LeaderRequest request;
    if (auto read = read_request(message, request); !read) return end(read);
    hold(kCopiesOfName * request.name().size(), MemoryKind::retained);
    oldest_.set_key(request.name() + "/");
    oldest_.set_range_end(request.name() + "0");  // the next character
    oldest_.set_sort_target(etcdserverpb::RangeRequest::CREATE);
    oldest_.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
    oldest_.set_limit(1);
    sink_ = std::make_shared<CallSink<ObserveCall>>(calls().mailbox, *this, credentials_);
    stream_ = calls().handler.open_watch(sink_);
    ask();
  }

  void on_last_message() override {
    if (stream_ == nullptr) end(missing_request());
  }

  void on_drained() override { acknowledge(); }

  void on_over() override {
    room_.close();
    stream_.reset();
    if (sink_ != nullptr) sink_->forget();
  }

  void ask() {
    if (std::exchange(is_asking_, true)) return;
    response_.Clear();
    calls().handler.submit_in(
        room_, api::RangeCall{{&oldest_, &response_, credentials_.get()}},
        [this, self = shared_from_this()](api::Reply<void> served) {
          calls().mailbox->post([this, self, served] { take_leader(served); });
        });
  }

  void take_leader(api::Reply<void> served) {
    is_asking_ = false;
    const etcdserverpb::RangeResponse response = std::move(response_);
    room_.release();
    room_.drained();
    if (is_ended() || stream_ == nullptr) return;
    if (!served) return end(without_code(served));
    leader_ = response.kvs_size() == 0 ? "" : response.kvs(0).key();
    if (response.kvs_size() > 0) tell(response.header(), response.kvs(0));
    watch(response.header().revision());
  }

  void watch(std::int64_t after) {
    if (watch_id_ > 0) stream_->cancel(watch_id_);
    etcdserverpb::WatchCreateRequest request;
    request.set_watch_id(++watch_id_);
    request.set_start_revision(after + 1);
    request.set_key(leader_);
    if (leader_.empty()) {
      request.set_key(oldest_.key());
      request.set_range_end(oldest_.range_end());
      request.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
    }
    stream_->create(std::move(request));
  }

  void take(const api::WatchBatch& batch) {
    const std::uint64_t told_before = told_count_;
    has_unacknowledged_ = has_unacknowledged_ || !batch.messages.empty();
    for (const api::WatchMessage& message : batch.messages) {
      if (message.watch_id == watch_id_ && !is_asking_) take(message.decode());
    }
    // If there are responses for the client, on_drained() acknowledges the batch once they are
    // sent.
    if (told_count_ == told_before) acknowledge();
  }

  void take(const etcdserverpb::WatchResponse& response) {
    if (response.canceled() && response.compact_revision() == 0) {
      return end({api::StatusCode::unknown, response.cancel_reason()});
    }
    if (response.canceled()) return ask();
    for (const mvccpb::Event& event : response.events()) {
      if (leader_.empty() || event.type() == mvccpb::Event::DELETE) return ask();
      tell(response.header(), event.kv());
    }
  }

  void tell(const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& kv) {
    if (kv.key() == told_leader_ && kv.mod_revision() <= told_revision_) return;
    told_leader_ = kv.key();
    told_revision_ = kv.mod_revision();
    ++told_count_;
    v3electionpb::LeaderResponse response;
    *response.mutable_header() = header;
    *response.mutable_kv() = kv;
    reply(framed(response));
  }

  void acknowledge() {
    if (std::exchange(has_unacknowledged_, false) && stream_ != nullptr) stream_->acknowledge();
  }

  const std::shared_ptr<const api::Credentials> credentials_;
  // Reads the oldest candidate, which is the leader. The response has a revision even if there is
  // no leader, so the watch can begin right after that revision.
  etcdserverpb::RangeRequest oldest_;
  etcdserverpb::RangeResponse response_;
  CallRoom room_{client().share, response_};
  bool is_asking_ = false;
  std::shared_ptr<CallSink<ObserveCall>> sink_;
  std::unique_ptr<WatchStream> stream_;
  std::int64_t watch_id_ = 0;  // of the latest watch; messages of others are ignored
  std::string leader_;         // the leader's key, or empty if there is no leader
  std::string told_leader_;
  std::int64_t told_revision_ = 0;
  std::uint64_t told_count_ = 0;
  bool has_unacknowledged_ = false;  // stream_ has delivered unacknowledged messages
};

}  // namespace

std::shared_ptr<GrpcCall> make_observe_call(std::shared_ptr<Calls> calls, const Fields& head) {
  return std::make_shared<ObserveCall>(std::move(calls), head);
}

}  // namespace conclave::front
