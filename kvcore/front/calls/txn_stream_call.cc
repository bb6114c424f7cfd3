#include "conclave/front/calls/txn_stream_call.h"

#include <utility>

#include "conclave/api/txn_stream.h"
#include "conclave/front/http/session.h"

namespace conclave::front {

// Otherwise the transaction would wait for memory that its stream has reserved.
static_assert(api::kStreamedTxnBytesMax < kLongRequestBytes);

TxnStreamCall::TxnStreamCall(const std::shared_ptr<Calls>& calls, const Fields& head,
                             OpenTxn open_txn)
    : GrpcCall(calls, head, Kind::endless),
      head_(head),
      connection_(calls->client),
      certificate_name_(calls->certificate_name),
      open_txn_(std::move(open_txn)) {}

void TxnStreamCall::on_open() {
  hold(bytes_of_stream(head_), MemoryKind::retained);
  reply(frame_head(0));
}

void TxnStreamCall::on_message(std::string_view message) {
  if (message.size() > api::kStreamedTxnBytesMax) {
    return end({api::StatusCode::invalid_argument, "a transaction of more than " +
                                                       std::to_string(api::kStreamedTxnBytesMax) +
                                                       " bytes needs a call of its own"});
  }
  hold_back();
  calls().client = connection_;
  calls().certificate_name = certificate_name_;
  txn_ = open_txn_(head_);
  txn_->carrier_ = this;
  txn_->on_begin();
  txn_->on_body(frame_head(message.size()).append(message));
  txn_->on_end();
}

void TxnStreamCall::on_answer(Exchange&, std::span<const HeaderField> fields, bool has_body) {
  if (!has_body) end(status_in(fields));
}

void TxnStreamCall::on_more(Exchange& txn, std::size_t) {
  if (is_ended()) return;
  while (txn.body_.size() > 0) send(txn.body_.take_piece());
  if (!txn.is_finished_) return;
  const GrpcStatus status = status_in(txn.trailers_[0].value, txn.trailers_[1].value);
  if (status.code != api::StatusCode::ok) return end(status);
  if (last_) end(*last_);
}

void TxnStreamCall::on_drained() {
  if (txn_ == nullptr || !txn_->is_finished_ || is_ended()) return;
  close_txn();
  read_on();
}

void TxnStreamCall::give_up(api::Refusal reason) {
  // The client takes the status for that of its next request, which may be on its way and will not
  // be read. `stopped` would leave that outcome unknown.
  if (reason == api::Refusal::stopped) reason = api::Refusal::no_leader;
  if (txn_ == nullptr || txn_->is_finished_) return end(status_of(reason));
  last_ = status_of(reason);
}

void TxnStreamCall::close_txn() {
  if (const std::shared_ptr<GrpcCall> txn = std::exchange(txn_, nullptr)) txn->detach();
}

}  // namespace conclave::front
