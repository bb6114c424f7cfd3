#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/api/calls.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/api/txn_kind.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/call_room.h"

namespace conclave::front {
namespace {

using etcdserverpb::RangeRequest;

constexpr std::uint64_t kPartBytes = 512 << 10;  // the approximate size of one part
constexpr std::int64_t kPartKeysMax = 8192;

// KV.RangeStream: sends a range in parts, which the client merges. Each part is read after the
// previous part is sent, at the revision of the first part. So no member ever has the whole range
// in memory. Only the last part contains the number of keys, so only the last read may count the
// rest of the range. If the revision is compacted meanwhile, the client starts again.
class RangeStreamCall final : public GrpcCall {
 public:
  RangeStreamCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::answered_once),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override { end(reason); }

 private:
  // The error texts are etcd's. On seeing them, etcd's clients fall back to a plain Range.
  void on_message(std::string_view message) override {
    // As in etcd, Snapshot is the only streaming call that a learner answers.
    if (calls().handler.is_learner()) return end(api::Refusal::not_supported_for_learner);
    if (auto read = read_request(message, request_); !read) return end(read);
    hold(decoded_bytes(), MemoryKind::retained);
    const bool by_key = request_.sort_target() == RangeRequest::KEY;
    if (request_.sort_order() == RangeRequest::DESCEND ||
        (request_.sort_order() == RangeRequest::ASCEND && !by_key)) {
      return end(
          {api::StatusCode::unimplemented, "RangeStream does not support custom sort orders"});
    }
    if (api::has_revision_filter(request_)) {
      return end({api::StatusCode::unimplemented, "RangeStream does not support revision filters"});
    }
    limit_ = std::max<std::int64_t>(request_.limit(), 0);
    is_whole_ = request_.count_only() || !by_key;
  }

  void on_last_message() override { read_part(); }

  void on_drained() override {
    if (!is_reading_) room_.drained();
    if (header_ && !is_reading_ && !is_ended()) read_part();
  }

  void on_over() override {
    room_.close();
    if (!is_reading_) return room_.drained();
    calls().handler.abandon(&response_, [self = shared_from_this()] {});
  }

  void read_part() {
    const std::int64_t left = limit_ - sent_;
    is_last_ = is_whole_ || (limit_ > 0 && left <= part_keys_);
    if (!is_whole_) request_.set_limit(limit_ > 0 ? std::min(left, part_keys_) : part_keys_);
    response_.Clear();
    is_reading_ = true;
    calls().handler.submit_in(room_,
                              api::RangeCall{{&request_, &response_, credentials_.get()}, is_last_},
                              [this, self = shared_from_this()](api::Reply<void> served) {
                                calls().mailbox->run([this, self, served] { take_part(served); });
                              });
  }

  void take_part(api::Reply<void> served) {
    is_reading_ = false;
    room_.release();
    if (is_ended()) return;
    if (!served) return end(served);
    if (!header_) {
      header_ = response_.header();
      if (request_.revision() <= 0) request_.set_revision(header_->revision());
      request_.set_serializable(true);
    }
    is_last_ = is_last_ || !response_.more();
    etcdserverpb::RangeStreamResponse message;
    etcdserverpb::RangeResponse& part = *message.mutable_range_response();
    part.Swap(&response_);
    part.clear_header();
    if (is_last_) {
      *part.mutable_header() = *header_;
      part.set_count(sent_ + part.count());
    } else {
      part.clear_count();
      part.clear_more();
      request_.set_key(part.kvs().rbegin()->key() + '\0');
    }
    sent_ += part.kvs_size();
    std::string frame = framed(message);
    adapt(frame.size());
    reply(std::move(frame));
    if (is_last_) end({});
  }

  // Sizes the next part from the average key-value size of the last part. Growth is capped, since
  // large values may follow many tiny values.
  void adapt(std::uint64_t part_bytes) {
    constexpr std::int64_t kGrowthMax = 8;
    const auto wanted =
        static_cast<std::int64_t>(static_cast<std::uint64_t>(part_keys_) * kPartBytes /
                                  std::max<std::uint64_t>(part_bytes, 1));
    part_keys_ =
        std::clamp<std::int64_t>(wanted, 1, std::min(part_keys_ * kGrowthMax, kPartKeysMax));
  }

  const std::unique_ptr<const api::Credentials> credentials_;
  // The request and response for the current part. The handler uses them until it responds.
  etcdserverpb::RangeRequest request_;
  etcdserverpb::RangeResponse response_;
  CallRoom room_{client().share, response_};
  bool is_reading_ = false;
  bool is_last_ = false;
  bool is_whole_ = false;  // read in one part: only a count, or not in the order of the keys

  std::optional<etcdserverpb::ResponseHeader> header_;  // of the first part
  std::int64_t sent_ = 0;                               // the number of keys sent
  std::int64_t limit_ = 0;                              // for all parts; 0: no limit
  std::int64_t part_keys_ = 8;                          // few at first: they may be large
};

}  // namespace

std::shared_ptr<GrpcCall> make_range_stream_call(std::shared_ptr<Calls> calls, const Fields& head) {
  return std::make_shared<RangeStreamCall>(std::move(calls), head);
}

}  // namespace conclave::front
