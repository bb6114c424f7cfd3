#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/driver.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/txn_merger.h"
#include "conclave/store/lasting_refusal.h"
#include "conclave/store/store.h"

namespace conclave::session {

// The store has acknowledged that the key is gone. `found`: this removal deleted it, or an earlier
// attempt whose answer was lost may have.
struct Removed {
  bool found = false;
  bool first_attempt = false;  // so no other request to delete it is under way
};

using KeyRemovalAction = std::variant<SendTxn, StartWatch, StopWatch, Removed>;

// Deletes one key of a claim, and retries until the store acknowledges the deletion. If a request
// that creates the key may still be in flight, the machine then watches the key and deletes it
// whenever it reappears, until kStrayWatchTime has passed without that. It runs until done() is
// true or the session ends; the store deletes the session's keys with its lease.
//
// Retries are safe because the transaction compares the create revision. If that revision is
// unknown or the key may reappear, it checks only that the key exists: the key contains our nonce,
// so it cannot be another client's.
class KeyRemoval {
 public:
  // Longer than a member works on a write. Only a frozen member or network delivers one later.
  static constexpr Duration kStrayWatchTime = std::chrono::seconds(10);

  explicit KeyRemoval(RemoveKey what) : what_(std::move(what)) {}

  void start(Instant now);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_timer(Instant now);

  std::vector<KeyRemovalAction> take_actions();
  Instant timer() const { return retry_at_; }
  // Nothing is left to do. Only an `uncertain` key can still appear.
  bool done() const { return done_; }
  const std::string& key() const { return what_.key; }

 private:
  void remove(Instant now);
  void stop_watching();
  void finish();

  RemoveKey what_;
  bool done_ = false;
  bool acknowledged_ = false;
  bool is_watching_ = false;
  bool maybe_removed_ = false;  // some attempt was sent and not answered
  std::uint64_t request_ = 0;
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal refusal_;
  std::vector<KeyRemovalAction> actions_;
};

// Deletes one key for a session or a claim. The KeyRemoval machine decides when to send and retry
// the request; this class runs that machine against the store.
class KeyRemover final : public machine::Driver<KeyRemover> {
 public:
  // The remover calls `removed` (may be empty) once, when the store acknowledges the deletion. It
  // calls `done` when it has nothing left to do.
  KeyRemover(const std::shared_ptr<TxnMerger>& merger, RemoveKey what,
             std::function<void(Removed)> removed, std::function<void()> done);

  void start();
  using Driver::stop;
  const std::string& key() const { return removal_.key(); }

 private:
  friend Driver;
  KeyRemoval& machine() { return removal_; }
  void report(const Removed& removed) { outcome_ = removed; }
  void after_actions();
  void transmit(SendTxn send, Store::Done<TxnResult> done) {
    merger_->send(std::move(send), std::move(done));
  }

  std::shared_ptr<TxnMerger> merger_;
  KeyRemoval removal_;
  std::function<void(Removed)> removed_;
  std::function<void()> done_;
  std::optional<Removed> outcome_;  // set when the store acknowledges the deletion
};

}  // namespace conclave::session
