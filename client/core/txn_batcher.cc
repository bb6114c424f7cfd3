#include "conclave/client/core/txn_batcher.h"

#include <chrono>
#include <utility>

#include <grpcpp/support/status_code_enum.h>

#include "conclave/api/txn_batch.h"
#include "conclave/base/bytes.h"
#include "conclave/base/check.h"

namespace conclave::client {
namespace {

// With fewer transactions in flight, a batch would cost more than it saves.
constexpr std::size_t kCrowdedCalls = 8;
constexpr std::size_t kBatchedTxnBytesMax = 2 << 10;
// While a batch is in flight, the next batch waits longer for more transactions, because one call
// costs as much as several transactions.
constexpr Duration kLingerMax = std::chrono::milliseconds(1);
constexpr Duration kShortLinger = std::chrono::microseconds(100);
constexpr Duration kBatchProbePause = std::chrono::minutes(1);

}  // namespace

bool TxnBatcher::prepare(std::string_view request, std::string_view token, std::size_t open_calls) {
  if (open_calls + unanswered_ < kCrowdedCalls || request.size() > kBatchedTxnBytesMax)
    return false;
  if (!is_served_) {
    if (executor_.now() >= probe_at_ && sent_.empty()) {
      probe_at_ = executor_.now() + kBatchProbePause;
      start({});
    }
    return false;
  }
  if (next_.txns.size() == api::kBatchedTxnsMax ||
      next_.request.size() + sizeof(std::uint32_t) + request.size() > api::kTxnBatchBytesMax) {
    send_next();
  }
  if (next_.txns.empty()) next_.token = token;
  return next_.token == token;
}

void TxnBatcher::add(Txn txn) {
  CONCLAVE_CHECK(next_.txns.size() < api::kBatchedTxnsMax, "prepare() has made room in the batch");
  append_le(next_.request, static_cast<std::uint32_t>(txn.request.size()));
  next_.request += txn.request;
  next_.txns.push_back(std::move(txn));
  ++unanswered_;
  if (linger_timer_.is_set()) return;
  const Duration linger = sent_.empty() ? kShortLinger : kLingerMax;
  linger_timer_.set(executor_, executor_.now() + linger, [this] { send_next(); });
}

void TxnBatcher::send_next() {
  linger_timer_.cancel();
  if (!next_.txns.empty()) start(std::exchange(next_, {}));
}

void TxnBatcher::start(Batch unsent) {
  const auto batch = sent_.emplace(sent_.end(), std::move(unsent));
  batch->stream = channel_.open(
      api::kTxnBatchPath, batch->token,
      {.message = [this, batch](std::string_view bytes) { on_responses(*batch, bytes); },
       .closed = [this, batch](const CallStatus& status) { on_closed(batch, status); }});
  batch->stream->send(std::move(batch->request));
  batch->stream->finish_sending();
  if (!batch->txns.empty()) expire(batch);
}

// Stops at a malformed response. The remaining transactions then fail when the call ends.
void TxnBatcher::on_responses(Batch& batch, std::string_view bytes) {
  for (ByteReader reader(bytes); !reader.rest().empty();) {
    const std::size_t index = reader.le<std::uint8_t>().value_or(0);
    const int code = reader.le<std::uint8_t>().value_or(0);
    const auto content = reader.take(reader.le<std::uint32_t>().value_or(0));
    if (!content || index >= batch.txns.size()) return;
    if (code == 0) {
      answer(batch.txns[index], {}, *content);
    } else {
      answer(batch.txns[index], {code, std::string(*content)});
    }
  }
}

void TxnBatcher::on_closed(Sent batch, const CallStatus& status) {
  // The server may have been replaced by an etcd, which does not implement batches.
  const bool is_unknown = status.code == grpc::StatusCode::UNIMPLEMENTED;
  if (batch->txns.empty() || is_unknown) is_served_ = status.code == 0;
  if (is_served_ || is_unknown) is_unknown_to_server_ = is_unknown;
  for (Txn& txn : batch->txns) {
    if (!txn.done) continue;
    if (is_unknown) {
      count_settled();
      send_alone_(std::move(txn), batch->token);
    } else if (status.code == 0) {
      answer(txn, {grpc::StatusCode::INTERNAL, "the batch has ended without an answer"});
    } else {
      answer(txn, status);
    }
  }
  sent_.erase(batch);
  send_next();
}

// Fails overdue transactions. If none is left, closes the call, so the server can stop its work.
void TxnBatcher::expire(Sent batch) {
  const Instant now = executor_.now();
  const Txn* first = nullptr;
  for (Txn& txn : batch->txns) {
    if (txn.deadline <= now)
      answer(txn, {grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded"});
    if (txn.done && (first == nullptr || txn.deadline < first->deadline)) first = &txn;
  }
  if (first == nullptr) {
    sent_.erase(batch);
  } else {
    batch->timer.set(executor_, first->deadline, [this, batch] { expire(batch); });
  }
}

// Each callback runs as its own task, because it may send again or destroy this object.
void TxnBatcher::answer(Txn& txn, CallStatus status, std::string_view reply) {
  if (!txn.done) return;
  executor_.post([this, alive = std::weak_ptr(alive_), done = std::exchange(txn.done, nullptr),
                  status = std::move(status), reply = std::string(reply)] {
    if (alive.expired()) return;
    count_settled();
    done(status, reply);
  });
}

void TxnBatcher::count_settled() {
  CONCLAVE_CHECK(unanswered_ > 0, "a transaction is answered or sent again, and only once");
  --unanswered_;
}

}  // namespace conclave::client
