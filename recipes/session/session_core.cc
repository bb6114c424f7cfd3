#include "conclave/session/session_core.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/machine/wait_until.h"
#include "conclave/session/turn/turn_key.h"
#include "conclave/store/caller_runs.h"
#include "conclave/store/expected_refusal.h"
#include "conclave/store/patience.h"

namespace conclave::session {

Error closed_session_error() {
  return {Errc::session_lost, "the session was closed", ErrorReason::session_closed};
}

Error destroyed_client_error() {
  return {Errc::session_lost, "the client was destroyed", ErrorReason::session_closed};
}

SessionCore::SessionCore(Store& store, SessionConfig config, std::uint64_t seed)
    : Driver(store),
      random_(seed),
      machine_(config, Random(random_.next())),
      watches_(store),
      valid_until_ns_(Instant::min().time_since_epoch().count()),
      jeopardy_at_ns_(Instant::min().time_since_epoch().count()),
      close_timeout_(config.close_timeout) {}

void SessionCore::open(Done done) {
  if (machine_.phase() != SessionMachine::Phase::idle) {
    return done(Error{Errc::cancelled, "the session was closed before it opened"});
  }
  opened_ = std::move(done);
  const auto shut_down = [this] {
    const Error reason = destroyed_client_error();
    if (const Done closed = std::exchange(closed_, nullptr)) closed(reason);
    close(reason, [](const Result<void>&) {});
  };
  on_shutdown_.emplace(executor().shutdown_token(), machine::if_alive(*this, shut_down));
  machine_.open(executor().now());
  run();
}

void SessionCore::close(Error reason, Done done) {
  using Phase = SessionMachine::Phase;
  if (machine_.phase() == Phase::closing || machine_.phase() == Phase::closed) return done({});
  closed_ = std::move(done);
  machine_.close(executor().now(), std::move(reason));
  run();
}

void SessionCore::vouch(Instant until) {
  machine_.vouch(executor().now(), until);
  run();
}

SessionState SessionCore::state() const {
  if (ended_.load() || is_close_announced_.load()) return SessionState::lost;
  const Duration::rep now = executor().now().time_since_epoch().count();
  if (now >= valid_until_ns_.load()) return SessionState::lost;
  return now >= jeopardy_at_ns_.load() ? SessionState::jeopardy : SessionState::safe;
}

Instant SessionCore::valid_until() const {
  const Instant renewed_until{Duration(valid_until_ns_.load())};
  return is_close_announced_ ? std::min(renewed_until, executor().now()) : renewed_until;
}

std::optional<Error> SessionCore::why_lost() const {
  if (valid()) return std::nullopt;
  const std::lock_guard lock(mutex_);
  // Without a reason, the clock shows a loss that no task has noticed yet.
  if (!loss_ && is_blocked(executor())) {
    loss_ = {Errc::session_lost,
             "a callback has blocked the thread that renews the session, or this host has "
             "stalled",
             ErrorReason::loop_blocked};
  }
  return loss_.value_or(refusal_.value_or(overdue_renewal_error()));
}

std::optional<Error> SessionCore::refusal() const {
  const std::lock_guard lock(mutex_);
  return refusal_;
}

void SessionCore::note_loss(const Error& reason) {
  const std::lock_guard lock(mutex_);
  if (!loss_) loss_ = reason;
}

bool SessionCore::announce_close() {
  note_loss(why_lost().value_or(closed_session_error()));
  const bool is_first = !is_close_announced_.exchange(true);
  wake_state_waiters();
  return is_first;
}

void SessionCore::wake_state_waiters() {
  const std::lock_guard lock(mutex_);
  state_changed_.notify_all();
}

Result<SessionState> SessionCore::next_state(SessionState seen, const std::stop_token& stop,
                                             std::optional<Instant> deadline) {
  const Instant end = deadline.value_or(Instant::max());
  for (;;) {
    if (const SessionState present = state(); present != seen) return present;
    if (seen == SessionState::lost) return why_lost().value_or(closed_session_error());
    if (!executor().runs_here()) return forked_child_error();
    if (stop.stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
    if (executor().now() >= end) return Error{Errc::timed_out, "no change in time"};
    if (machine::is_own_thread(executor())) return own_thread_error();
    // The state worsens by the clock alone, so this works while the executor is blocked.
    const Instant worsens_at =
        seen == SessionState::safe ? Instant(Duration(jeopardy_at_ns_.load())) : valid_until();
    std::unique_lock lock(mutex_);
    machine::wait_until(executor(), state_changed_, lock, stop, std::min(end, worsens_at),
                        [&] { return state() != seen; });
  }
}

void SessionCore::add_state_wait(machine::ChangeWait wait) {
  has_state_waits_ = true;
  add_wait(std::move(wait));
  after_actions();
}

void SessionCore::after_actions() {
  wake_state_waiters();
  tell_monitor_of_jeopardy();
  look_for_strays();
  if (!has_state_waits_) return;
  executor().cancel(std::exchange(jeopardy_timer_, 0));
  if (state() != SessionState::safe) return;
  jeopardy_timer_ =
      executor().run_at(machine_.jeopardy_at(), machine::if_alive(*this, [this] { run(); }));
}

void SessionCore::before_answer() {
  machine_.on_cluster(executor().now(), store().cluster_id());
}

// Publish the new state to other threads before any callback reports it.
void SessionCore::before_actions() {
  if (const std::optional<Error>& loss = machine_.loss()) note_loss(*loss);
  lease_ = machine_.lease();
  jeopardy_at_ns_ = machine_.jeopardy_at().time_since_epoch().count();
  valid_until_ns_ = machine_.valid_until().time_since_epoch().count();
  catching_up_ = machine_.is_catching_up();
  const std::lock_guard lock(mutex_);
  refusal_ = machine_.refusal();
}

void SessionCore::tell_monitor(ClientEvent::Kind kind, const std::string& what) {
  Monitor* monitor = store().monitor();
  if (monitor == nullptr) return;
  const std::string name = "session " + hex(static_cast<std::uint64_t>(lease()));
  monitor->report({.kind = kind, .lease = lease(), .message = name + " " + what});
}

// Jeopardy needs no timer of its own here, because a session whose renewals get no answer sends
// another one every twelfth of its TTL.
void SessionCore::tell_monitor_of_jeopardy() {
  const SessionState present = state();
  if (present == SessionState::lost || std::exchange(told_state_, present) == present) return;
  if (present == SessionState::safe) {
    return tell_monitor(ClientEvent::Kind::session_safe, "is safe again");
  }
  tell_monitor(ClientEvent::Kind::session_in_jeopardy,
               "is in jeopardy: no renewal has succeeded for half its TTL");
}

void SessionCore::report(const Opened&) {
  tell_monitor(ClientEvent::Kind::session_opened, "is open");
  if (const Done done = std::exchange(opened_, nullptr)) done({});
}

void SessionCore::report(const FailedToOpen& failed) {
  end(failed.error);
  if (const Done done = std::exchange(opened_, nullptr)) done(failed.error);
  if (const Done done = std::exchange(closed_, nullptr)) done({});
}

void SessionCore::report(const Lost& lost) {
  end(lost.reason);
  // why_lost() has the first cause, so it also shows a loss that came just before close(). A recipe
  // that closes its own session in good order gives no ErrorReason.
  const Error cause = why_lost().value_or(lost.reason);
  if (cause.reason == ErrorReason::none || cause.reason == ErrorReason::session_closed) return;
  tell_monitor(ClientEvent::Kind::session_lost, "is lost: " + cause.message);
}

void SessionCore::report(const Closed& closed) {
  if (const Done done = std::exchange(closed_, nullptr)) done(closed.result);
}

void SessionCore::end(const Error& reason) {
  note_loss(reason);
  ended_ = true;
  // Before any callback, which might block.
  wake_state_waiters();
  // The store deletes the keys with the lease, and then rejects delayed requests that use it.
  for (const auto& [id, remover] : removers_) remover->stop();
  removers_.clear();
  possible_strays_.clear();
  for (const auto& [key, one] : std::exchange(companions_, {})) one->on_session_lost(reason);
  watches_.clear();
  for (const auto& member : std::exchange(members_, {})) member->on_session_lost(reason);
  caller_runs::request_stop(executor(), lost_);
}

void SessionCore::check_cluster() {
  before_answer();
  if (machine_.phase() == SessionMachine::Phase::lost && !ended_) run();
}

void SessionCore::enlist(std::shared_ptr<SessionMember> member) {
  members_.push_back(std::move(member));
}

void SessionCore::dismiss(const std::shared_ptr<SessionMember>& member) {
  constexpr std::size_t kRememberedQueues = 50'000;  // bounds memory if the names keep changing
  if (left_queues_.size() >= kRememberedQueues) older_queues_ = std::exchange(left_queues_, {});
  KeySet keys;
  member->list_keys(keys);
  for (const std::string& key : keys) {
    if (!key.starts_with('+')) left_queues_.insert(key.substr(0, key.rfind('/') + 1));
  }
  std::erase(members_, member);
  note_release();
}

void SessionCore::note_release() {
  if (!is_listing_refused_) machine_.note_release();
}

std::uint64_t SessionCore::borrow_nonce() {
  if (spare_nonces_.empty()) return draw_nonce();
  const std::uint64_t nonce = spare_nonces_.back();
  spare_nonces_.pop_back();
  return nonce;
}

void SessionCore::change_need(RenewalNeed from, RenewalNeed to) {
  low_needs_ += int{to == RenewalNeed::low} - int{from == RenewalNeed::low};
  full_needs_ += int{to == RenewalNeed::full} - int{from == RenewalNeed::full};
  const bool relaxed = may_relax_ && low_needs_ > 0 && full_needs_ == 0;
  if (ended_ || relaxed == machine_.is_relaxed()) return;
  machine_.set_relaxed(executor().now(), relaxed);
  run();
}

void SessionCore::remove_key(RemoveKey what, std::function<void(Removed)> removed) {
  if (ended_) return;
  const std::uint64_t id = ++last_remover_;
  std::optional<RemoveKey> stray;
  if (what.uncertain) stray = what;
  auto done = machine::if_alive(*this, [this, id, stray = std::move(stray)] {
    if (stray) possible_strays_.insert_or_assign(stray->key, *stray);
    if (stray) machine_.note_release();
    removers_.erase(id);
  });
  const auto remover =
      std::make_shared<KeyRemover>(merger_, std::move(what), std::move(removed), std::move(done));
  removers_.emplace(id, remover);
  remover->start();
}

// Nothing proves that a lost request will never arrive, and its key would block a queue for as long
// as the session lives. One request finds all such keys, and those that a restore has brought back.
void SessionCore::look_for_strays() {
  const std::optional<std::int64_t> doubted = machine_.take_doubted_revision();
  if (!doubted || (*doubted == 0 && possible_strays_.empty())) return;
  if (!possible_strays_.empty()) machine_.note_release();
  const auto on_keys = [this, revision = *doubted](const Result<LeaseInfo>& lease) {
    // The store lists a lease's keys only to a user who may read them all.
    is_listing_refused_ = !lease && lease.error().code == Errc::permission_denied;
    if (lease) return remove_strays(*lease, revision);
    note_release();  // so that the next renewal brings another attempt
    if (is_transient(lease.error().code)) return;
    expect_refusal();
    for (auto& [key, stray] : std::exchange(possible_strays_, {})) {
      remove_key(std::move(stray), nullptr);
    }
  };
  store().lease_info(lease(), /*with_keys=*/true, renewed_until(),
                     machine::if_alive(*this, on_keys));
}

void SessionCore::remove_strays(const LeaseInfo& lease, std::int64_t revision) {
  machine_.note_search(executor().now(), lease.keys.size());
  KeySet in_use;
  for (const auto& member : members_) member->list_keys(in_use);
  // A release may have more to do than to delete its key.
  for (const auto& [id, remover] : removers_) in_use.insert(remover->key());
  for (const std::string& key : lease.keys) {
    if (auto stray = possible_strays_.extract(key)) {
      remove_key(std::move(stray.mapped()), nullptr);
      continue;
    }
    const auto covers = [&key](const std::string& prefix) { return key.starts_with(prefix); };
    // Check the queue too, to spare a user's "notes/" + lock.key(). Only our keys begin with "+".
    const std::string queue = key.substr(0, key.rfind('/') + 1);
    const bool has_left = left_queues_.contains(queue) || older_queues_.contains(queue);
    const bool was_claimed = is_claim_key(key, lease_) && (has_left || key.starts_with('+'));
    const bool is_ours = was_claimed || std::ranges::any_of(member_prefixes_, covers);
    if (!is_ours || in_use.contains(key) || revision == 0) continue;
    remove_key({.key = key, .written_by_revision = revision, .lease = lease_}, nullptr);
  }
}

}  // namespace conclave::session
