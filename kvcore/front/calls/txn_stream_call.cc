#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "conclave/api/txn_stream.h"
#include "conclave/base/text/format.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/calls/txn_carrier.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/http/session.h"

namespace conclave::front {

// A streamed transaction must not count as long, or it would wait for memory that its stream holds.
static_assert(api::kStreamedTxnBytesMax < kLongRequestBytes);

// Serves api/txn_stream.h. It carries one transaction at a time.
class TxnStreamCall final : public TxnCarrier {
 public:
  TxnStreamCall(const std::shared_ptr<Calls>& calls, const Fields& head, OpenTxn open_txn)
      : TxnCarrier(calls, head, Kind::endless, std::move(open_txn)) {}

  // If a transaction is running, its response is sent before the stream ends.
  void give_up(api::Refusal reason) override {
    // The client applies this status to its next request, which may be in flight but will not be
    // read. `no_leader` says that nothing was done, while `stopped` leaves the outcome unknown.
    if (reason == api::Refusal::stopped) reason = api::Refusal::no_leader;
    if (txn_ == nullptr || txn_->is_finished_) return end(reason);
    last_ = reason;
  }

 private:
  void on_open() override {
    hold(bytes_of_stream(head_), MemoryKind::retained);
    reply(frame_head(0));
  }

  void on_message(std::string_view message) override {
    if (message.size() > api::kStreamedTxnBytesMax) {
      return end({api::StatusCode::invalid_argument,
                  formatted("a transaction of more than {} bytes needs a call of its own",
                            api::kStreamedTxnBytesMax)});
    }
    hold_back();
    carry(txn_, message);
  }

  void on_last_message() override { end({}); }

  void on_drained() override {
    if (txn_ == nullptr || !txn_->is_finished_ || is_ended()) return;
    close_txn();
    read_on();
  }

  void on_over() override { close_txn(); }
  // HAProxy forwards a stream reset instead of the status, which would turn a refusal into an
  // unknown outcome. So do not reset; the client closes the stream when it has the status.
  bool stops_its_request() const override { return false; }

  // Called by the transaction's call.
  void on_answer(Exchange&, std::span<const HeaderField> fields, bool has_body) override {
    if (!has_body) end(status_in(fields));
  }

  void on_more(Exchange& txn, std::size_t) override {
    if (is_ended()) return;
    while (txn.body_.size() > 0) send(txn.body_.take_piece());
    if (!txn.is_finished_) return;
    const api::Outcome status = status_in(txn.trailers_[0].value, txn.trailers_[1].value);
    if (!status) return end(status);
    if (last_) end(*last_);
  }

  void close_txn() {
    if (const std::shared_ptr<GrpcCall> txn = std::exchange(txn_, nullptr)) txn->detach();
  }

  std::shared_ptr<GrpcCall> txn_;     // the current transaction, until its response is sent
  std::optional<api::Outcome> last_;  // ends the stream once txn_ is answered
};

std::shared_ptr<GrpcCall> make_txn_stream_call(const std::shared_ptr<Calls>& calls,
                                               const Fields& head, OpenTxn open_txn) {
  return std::make_shared<TxnStreamCall>(calls, head, std::move(open_txn));
}

}  // namespace conclave::front
