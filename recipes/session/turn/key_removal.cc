#include "conclave/session/turn/key_removal.h"

#include <utility>

#include "conclave/session/write_order.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::session {
namespace {

Txn removal_of(const RemoveKey& what) {
  Txn txn;
  const bool knows_revision = !what.uncertain && what.create_revision != 0;
  txn.compares.push_back(knows_revision ? created_at(what.key, what.create_revision)
                                        : exists(what.key));
  if (what.written_by_revision != 0) {
    txn.compares.push_back(unchanged_since(what.key, what.written_by_revision));
  }
  if (what.lease != 0) {
    txn.compares.push_back(
        {.key = what.key, .target = Compare::Target::lease, .number = what.lease});
  }
  txn.success.emplace_back(Delete{what.key});
  txn.success.append_range(what.with);
  if (!what.prerequisite.empty()) {
    txn.success.emplace_back(Delete{what.prerequisite});
    txn.failure.emplace_back(Delete{what.prerequisite});
  }
  return txn;
}

}  // namespace

void KeyRemoval::start(Instant now) {
  remove(now);
}

void KeyRemoval::remove(Instant now) {
  retry_at_ = Instant::max();
  ++request_;
  SendTxn send{request_, removal_of(what_), now + kRequestTimeout};
  // Otherwise the key may well be gone, and the compare would fail for all merged requests.
  if (request_ == 1 && !what_.uncertain) send.queue = what_.queue;
  actions_.emplace_back(std::move(send));
}

void KeyRemoval::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer) {
  if (request != request_ || done_) return;
  if (!answer) {
    // Whoever may not delete the key has probably not been allowed to create it.
    const bool is_only_suspected = what_.uncertain && what_.create_revision == 0;
    if (is_only_suspected && answer.error().code == Errc::permission_denied) {
      expect_refusal();
      return finish();
    }
    if (machine::may_have_been_applied(answer.error())) maybe_removed_ = true;
    retry_at_ = now + refusal_.pause(now, answer.error(), backoff_.next());
    return;
  }
  backoff_.reset();
  if (!acknowledged_) {
    acknowledged_ = true;
    actions_.emplace_back(Removed{answer->succeeded || maybe_removed_, request_ == 1});
  }
  if (!what_.uncertain) return finish();
  Watch watch;
  watch.key = what_.key;
  watch.start_revision = answer->revision + 1;
  watch.no_delete = true;
  actions_.emplace_back(StartWatch{{}, std::move(watch)});
  is_watching_ = true;
  retry_at_ = now + kStrayWatchTime;
}

void KeyRemoval::stop_watching() {
  if (std::exchange(is_watching_, false)) actions_.emplace_back(StopWatch{});
}

void KeyRemoval::finish() {
  stop_watching();
  retry_at_ = Instant::max();
  done_ = true;
}

void KeyRemoval::on_watch(Instant now, const WatchNotice& notice) {
  switch (notice.kind) {
    case WatchNotice::Kind::created:
    case WatchNotice::Kind::progress:
      return;
    case WatchNotice::Kind::events:
      for (const Event& event : notice.events) {
        if (event.type != Event::Type::put) continue;
        stop_watching();
        return remove(now);
      }
      return;
    case WatchNotice::Kind::compacted:
      stop_watching();
      return remove(now);
    case WatchNotice::Kind::failed:
      if (notice.error.code == Errc::permission_denied) return finish();
      stop_watching();
      retry_at_ = now + backoff_.next();
      return;
  }
}

void KeyRemoval::on_timer(Instant now) {
  if (done_ || now < retry_at_) return;
  if (is_watching_) return finish();
  remove(now);
}

std::vector<KeyRemovalAction> KeyRemoval::take_actions() {
  return std::exchange(actions_, {});
}

KeyRemover::KeyRemover(const std::shared_ptr<TxnMerger>& merger, RemoveKey what,
                       std::function<void(Removed)> removed, std::function<void()> done)
    : Driver(merger->store()),
      merger_(merger),
      removal_(std::move(what)),
      removed_(std::move(removed)),
      done_(std::move(done)) {}

void KeyRemover::start() {
  removal_.start(executor().now());
  run();
}

void KeyRemover::after_actions() {
  if (removal_.done()) done_();
  // Call `removed_` last, because the callback may end the session.
  if (outcome_ && removed_) std::exchange(removed_, nullptr)(*outcome_);
}

}  // namespace conclave::session
