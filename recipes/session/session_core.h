#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/machine/driver.h"
#include "conclave/session/session.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/kept_watches.h"
#include "conclave/session/turn/key_removal.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Errors: those that Session::open() returns for invalid options.
Result<SessionConfig> config_of(const SessionOptions& options);

// Why a session is lost when its user has closed it.
Error closed_session_error();
// Why a session is lost when its client has been destroyed.
Error destroyed_client_error();

// Something that cannot go on without its session.
class SessionMember {
 public:
  virtual void on_session_lost(const Error& reason) = 0;
  // Adds the keys that it may have on the session's lease, so that the session spares them.
  virtual void list_keys(KeySet&) const {}

 protected:
  ~SessionMember() = default;
};

// How much a claim depends on frequent renewals. One that is far back in a queue has no work that
// an outage would interrupt.
enum class RenewalNeed : std::uint8_t { none, low, full };

// Limits how many of a session's claims join their queues at the same time. A program can start
// thousands of waits in a millisecond. If all their requests were sent at once, the backlog would
// make them time out, along with the renewal of the session's lease.
class EntryGate {
 public:
  // Calls `begin` when a slot is free, in first-come order. The caller must then call leave() once.
  void enter(std::function<void()> begin) {
    queued_.push_back(std::move(begin));
    admit();
  }
  void leave() {
    --inside_;
    admit();
  }

 private:
  static constexpr int kMostInside = 32;

  void admit() {
    // `begin` may call leave(). Without this check, a long backlog would overflow the stack.
    if (std::exchange(admitting_, true)) return;
    while (inside_ < kMostInside && !queued_.empty()) {
      const std::function<void()> begin = std::move(queued_.front());
      queued_.pop_front();
      ++inside_;
      begin();
    }
    admitting_ = false;
  }

  std::deque<std::function<void()>> queued_;
  int inside_ = 0;
  bool admitting_ = false;
};

// Runs a SessionMachine, and removes keys for the session's members. No call blocks.
//
// Threads: the first group of methods from the executor's tasks only, the second from any thread.
// Lifetime: shared; the Store must outlive it. Its requests do not keep it alive, so keep a
// reference until close() has finished or the session is lost.
class SessionCore : public machine::Driver<SessionCore> {
 public:
  using Done = std::function<void(Result<void>)>;

  // The lease id and the nonces are drawn from `seed`, which must never be the same for two
  // sessions.
  SessionCore(Store& store, SessionConfig config, std::uint64_t seed);

  void open(Done done);
  void close(Error reason, Done done);
  bool is_lost() const { return ended_; }
  // Both as in SessionMachine.
  void vouch(Instant until);
  Instant renewed_until() const { return machine_.renewed_until(); }
  // Ends the session if the last response came from a cluster that did not grant the lease. Members
  // call this before they act on a response, because a key missing from another cluster proves
  // nothing.
  void check_cluster();
  // Removes the key, and retries for as long as the session lives. Calls `removed` (may be empty)
  // once, when the store acknowledges the removal, or never if the session ends first.
  void remove_key(RemoveKey what, std::function<void(Removed)> removed);
  // A member has given up a key. dismiss() implies this.
  void note_release();
  // Keys with this prefix are deleted too if no member lists them; see is_claim_key().
  void add_member_prefix(std::string prefix) { member_prefixes_.push_back(std::move(prefix)); }
  std::uint64_t draw_nonce() { return random_.next(); }
  // A nonce that was returned, or else a new one. A store keeps each deleted key until it is
  // compacted, and etcd walks them all in each read of the queue.
  std::uint64_t borrow_nonce();
  void return_nonce(std::uint64_t nonce) { spare_nonces_.push_back(nonce); }
  void change_need(RenewalNeed from, RenewalNeed to);
  Moment moment() const {
    return {executor().now(), machine_.valid_until(), executor().wall_clock_ms()};
  }
  // The session holds its members, and tells them when it ends.
  void enlist(std::shared_ptr<SessionMember> member);
  void dismiss(const std::shared_ptr<SessionMember>& member);
  // Like add_wait(), but also attempts the wait when the session falls into jeopardy.
  void add_state_wait(machine::ChangeWait wait);
  EntryGate& gate() { return gate_; }
  const std::shared_ptr<TxnMerger>& merger() const { return merger_; }
  KeptWatches& watches() { return watches_; }
  // Objects that recipes keep from one claim to the next, each under a key prefix of its recipe.
  // The session tells them when it ends, and then drops them.
  using Companions = std::map<std::string, std::shared_ptr<SessionMember>>;
  Companions& companions() { return companions_; }

  // From now on the session renews only every third of its TTL while all its claims are far back in
  // their queues. It catches up when one is not: until then its validity is shorter than usual.
  void relax_while_waiting() { may_relax_ = true; }
  bool is_catching_up() const { return catching_up_.load() && valid(); }
  LeaseId lease() const { return lease_.load(); }
  SessionState state() const;
  bool valid() const { return state() != SessionState::lost; }
  Instant valid_until() const;
  std::optional<Error> why_lost() const;
  std::optional<Error> refusal() const;  // as in SessionMachine
  // As Session::next_state().
  Result<SessionState> next_state(SessionState seen, const std::stop_token& stop,
                                  std::optional<Instant> deadline);
  // A task that calls close() is about to be posted. The session counts as lost from now on, even
  // if the executor is blocked. Returns false if this was announced before.
  bool announce_close();
  Duration close_timeout() const { return close_timeout_; }
  std::stop_token lost() const { return lost_.get_token(); }

 private:
  friend Driver;
  SessionMachine& machine() { return machine_; }
  void before_answer();
  void before_actions();
  void after_actions();
  // From any thread. The first reason stays.
  void note_loss(const Error& reason);
  void wake_state_waiters();

  void report(const Opened& opened);
  void report(const FailedToOpen& failed);
  void report(const Lost& lost);
  void report(const Closed& closed);
  void end(const Error& reason);
  void tell_monitor(ClientEvent::Kind kind, const std::string& what);
  void tell_monitor_of_jeopardy();
  void look_for_strays();
  void remove_strays(const LeaseInfo& lease, std::int64_t revision);

  Random random_;
  SessionMachine machine_;
  Done opened_;
  Done closed_;
  std::map<std::uint64_t, std::shared_ptr<KeyRemover>> removers_;
  std::uint64_t last_remover_ = 0;
  std::vector<std::shared_ptr<SessionMember>> members_;  // in the order in which they began
  EntryGate gate_;
  std::shared_ptr<TxnMerger> merger_ = std::make_shared<TxnMerger>(store());
  KeptWatches watches_;
  Companions companions_;
  std::vector<std::uint64_t> spare_nonces_;
  int low_needs_ = 0;
  int full_needs_ = 0;
  bool has_state_waits_ = false;
  Executor::TimerId jeopardy_timer_ = 0;
  SessionState told_state_ = SessionState::safe;  // as the store's Monitor knows it

  // Read by any thread.
  std::atomic<LeaseId> lease_ = 0;
  std::atomic<bool> ended_ = false;
  std::atomic<bool> may_relax_ = false;
  std::atomic<bool> catching_up_ = false;
  std::atomic<Duration::rep> valid_until_ns_;
  std::atomic<Duration::rep> jeopardy_at_ns_;
  std::atomic<bool> is_close_announced_ = false;
  const Duration close_timeout_;
  std::stop_source lost_;
  mutable std::mutex mutex_;
  StoppableConditionVariable state_changed_;
  mutable std::optional<Error> loss_;  // under mutex_
  std::optional<Error> refusal_;       // under mutex_

  std::optional<std::stop_callback<std::function<void()>>> on_shutdown_;

  // The keys that a lost request could still create, and that no remover watches any more.
  std::map<std::string, RemoveKey> possible_strays_;
  std::vector<std::string> member_prefixes_;
  KeySet left_queues_;   // the prefixes of the locks and elections that members have left
  KeySet older_queues_;  // what left_queues_ held when it was last full
  bool is_listing_refused_ = false;
};

}  // namespace conclave::session
