#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/api/txn_batch.h"
#include "conclave/base/bytes.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/calls/txn_carrier.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/http/session.h"

namespace conclave::front {

// A batch must not count as long, or its transactions would wait for memory that the batch holds.
static_assert(api::kTxnBatchBytesMax < kLongRequestBytes);

// Serves api/txn_batch.h.
class TxnBatchCall final : public TxnCarrier {
 public:
  TxnBatchCall(const std::shared_ptr<Calls>& calls, const Fields& head, OpenTxn open_txn)
      : TxnCarrier(calls, head, Kind::answered_once, std::move(open_txn)) {}

  // Once the transactions have started, each of them gets its own give_up().
  void give_up(api::Refusal reason) override {
    if (txns_.empty()) end(reason);
  }

 private:
  static constexpr std::size_t kShortResponseBytes = 1 << 10;

  void on_message(std::string_view message) override {
    if (message.size() > api::kTxnBatchBytesMax || !request_.empty()) return refuse();
    request_ = message;
    hold(request_.size(), MemoryKind::retained);
  }

  void on_last_message() override {
    std::vector<std::string_view> requests;
    for (ByteReader reader(request_); !reader.rest().empty();) {
      const auto request = reader.take(reader.le<std::uint32_t>().value_or(0));
      if (!request || requests.size() == api::kBatchedTxnsMax) return refuse();
      requests.push_back(*request);
    }
    if (requests.empty()) return end({});
    hold(2 * api::kTxnBatchBytesMax + requests.size() * bytes_of_stream(head_),
         MemoryKind::retained);
    if (client().share.retains_too_much()) return end(too_much_retained());
    unanswered_ = requests.size();
    for (const std::string_view request : requests) carry(txns_.emplace_back(), request);
  }

  void refuse() {
    end({api::StatusCode::invalid_argument, "the batch is malformed, or too large"});
  }

  void on_drained() override { close_txns(/*also_unanswered=*/false); }
  void on_over() override { close_txns(/*also_unanswered=*/true); }

  void close_txns(bool also_unanswered) {
    for (const std::shared_ptr<GrpcCall>& txn : txns_) {
      if (txn->carrier_ != nullptr && (also_unanswered || txn->is_finished_)) txn->detach();
    }
  }

  // Called by the transactions' calls.
  void on_answer(Exchange& txn, std::span<const HeaderField> fields, bool has_body) override {
    if (!has_body) add_response(txn, status_in(fields));
  }

  void on_more(Exchange& txn, std::size_t) override {
    if (txn.is_finished_)
      add_response(txn, status_in(txn.trailers_[0].value, txn.trailers_[1].value));
  }

  // Short responses are collected and sent together. A long response is sent at once, because other
  // transactions may be waiting for its memory.
  void add_response(Exchange& txn, const api::Outcome& status) {
    const auto own =
        std::ranges::find_if(txns_, [&](const auto& one) { return one.get() == &txn; });
    if (!status) txn.body_ = {};
    const std::string first =
        status ? txn.body_.take_piece().substr(kFrameHeadBytes) : std::string(status.text());
    const std::size_t rest_bytes = txn.body_.size();
    append_le(answers_, static_cast<std::uint8_t>(own - txns_.begin()));
    append_le(answers_, static_cast<std::uint8_t>(status.code()));
    append_le(answers_, static_cast<std::uint32_t>(first.size() + rest_bytes));
    answers_ += first;
    const bool is_short = rest_bytes == 0 && first.size() < kShortResponseBytes;
    if (--unanswered_ > 0 && is_short && answers_.size() < api::kTxnBatchBytesMax) return;
    reply(frame_head(answers_.size() + rest_bytes).append(answers_));
    answers_ = std::string();
    while (txn.body_.size() > 0) send(txn.body_.take_piece());
    if (unanswered_ == 0) end({});
  }

  std::string request_;
  std::vector<std::shared_ptr<GrpcCall>> txns_;
  std::size_t unanswered_ = 0;
  std::string answers_;  // encoded responses that are not sent yet
};

std::shared_ptr<GrpcCall> make_txn_batch_call(const std::shared_ptr<Calls>& calls,
                                              const Fields& head, OpenTxn open_txn) {
  return std::make_shared<TxnBatchCall>(calls, head, std::move(open_txn));
}

}  // namespace conclave::front
