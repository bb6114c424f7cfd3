#include "conclave/session/turn/txn_merger.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "conclave/machine/driver.h"
#include "conclave/machine/store_timer.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::session {
namespace {

// Merge only if more than this many requests are in flight. With fewer, merging is slower.
constexpr std::size_t kMergeThreshold = 8;
// A transaction may have 128 operations, and each merged request has at most two.
constexpr std::size_t kPartsMax = 64;
// How long to collect requests before sending them. Wait longer while a merged transaction is in
// flight, because its answer will trigger many new requests.
constexpr Duration kLingerBehindMerge = std::chrono::milliseconds(1);
constexpr Duration kLingerOfFirstMerge = std::chrono::microseconds(100);
// If the server rejects a merged transaction, stop merging for this long. The cause may be a
// missing permission or a low limit on operations, so the next attempt would fail too.
constexpr Duration kPauseAfterRefusal = std::chrono::minutes(1);

}  // namespace

void TxnMerger::send(machine::SendTxn request, Store::Done<TxnResult> done) {
  if (request.queue.empty() || !store_.lacks_batches()) {
    send_gathered();  // send these first, or a try_acquire() could overtake an earlier release
    return machine::send_txn(store_, std::move(request.txn), request.deadline, std::move(done));
  }
  Part part{std::move(request), std::move(done)};
  const Instant now = store_.executor().now();
  const bool is_crowded = ++unanswered_parts_ > kMergeThreshold;
  if (!is_crowded || now < paused_until_ || overlaps_gathered(part.request.queue)) {
    send_gathered();
    return send_alone(std::move(part));
  }
  gathered_.push_back(std::move(part));
  if (gathered_.size() == kPartsMax) return send_gathered();
  if (linger_timer_ != 0) return;
  const Duration linger = unanswered_merges_ > 0 ? kLingerBehindMerge : kLingerOfFirstMerge;
  linger_timer_ =
      store_.executor().run_at(now + linger, machine::if_alive(*this, [this] { send_gathered(); }));
}

bool TxnMerger::overlaps_gathered(const std::string& queue) const {
  return std::ranges::any_of(gathered_, [&queue](const Part& other) {
    return queue.starts_with(other.request.queue) || other.request.queue.starts_with(queue);
  });
}

void TxnMerger::send_alone(Part part) {
  store_.txn(std::move(part.request.txn), part.request.deadline,
             [self = shared_from_this(), done = std::move(part.done)](Result<TxnResult> response) {
               --self->unanswered_parts_;
               done(std::move(response));
             });
}

// Builds one flat transaction, because etcd 3.4 does not check permissions in nested transactions.
void TxnMerger::send_gathered() {
  if (gathered_.empty()) return;
  store_.executor().cancel(std::exchange(linger_timer_, 0));
  std::vector<Part> parts = std::exchange(gathered_, {});
  if (parts.size() == 1) return send_alone(std::move(parts.front()));
  Txn merged;
  Instant deadline = Instant::max();
  for (const Part& part : parts) {
    std::ranges::copy(part.request.txn.compares, std::back_inserter(merged.compares));
    std::ranges::copy(part.request.txn.success, std::back_inserter(merged.success));
    deadline = std::min(deadline, part.request.deadline);
  }
  ++unanswered_merges_;
  store_.txn(
      std::move(merged), deadline,
      [self = shared_from_this(), parts = std::move(parts)](Result<TxnResult> response) mutable {
        --self->unanswered_merges_;
        self->on_answer(parts, std::move(response));
      });
}

void TxnMerger::on_answer(std::vector<Part>& parts, Result<TxnResult> response) {
  const bool is_refused = !response && !machine::is_transient(response.error().code);
  if (is_refused) paused_until_ = store_.executor().now() + kPauseAfterRefusal;
  // If a compare failed or the server rejected the transaction, resend each request alone. Do not
  // resend if the store is full: etcd returns an error then, but may have applied the write.
  if (response ? !response->succeeded : is_refused && !machine::is_store_full(response.error())) {
    expect_refusal();  // send no `refused` event now; a resent request will cause it if needed
    for (Part& part : parts) send_alone(std::move(part));
    return send_gathered();
  }
  send_gathered();
  unanswered_parts_ -= parts.size();
  std::size_t next = 0;
  for (Part& part : parts) {
    Result<TxnResult> own = TxnResult{response ? response->revision : 0, true, {}};
    if (!response) own = response.error();
    const std::size_t end = next + part.request.txn.success.size();
    for (; own && next < std::min(end, response->results.size()); ++next) {
      own->results.push_back(std::move(response->results[next]));
    }
    part.done(std::move(own));
  }
}

}  // namespace conclave::session
