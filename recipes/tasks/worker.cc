#include "conclave/tasks/worker.h"

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/machine/txn_loop.h"

namespace conclave::tasks {
namespace {

// The delay before a retry if no lease was granted, the store was full, or the worker backs off.
constexpr Duration kPauseAfterSetback = std::chrono::milliseconds(500);

constexpr Duration kStrayKeyInterval = std::chrono::seconds(30);

Error cancelled() {
  return {Errc::cancelled, "the wait for a task was cancelled"};
}

// `registered` is the response to the transaction of Worker::register_worker().
Result<void> check_stored_limit(const WorkerConfig& config, const TxnResult& registered,
                                std::string_view key_namespace) {
  if (registered.succeeded || !config.options.refuses_higher_limit) return {};
  const Keys keys(config.name);
  const GetResult& state = read_at(registered, 1);
  const std::int64_t own = config.options.initial_limit;
  const std::int64_t stored = number_in(key_in(state, keys.limit()));
  if (stored <= own || !is_limit_from_worker(keys, state)) return {};
  return Error{Errc::refused,
               formatted("an earlier worker has given {} the limit {}, which is above this "
                         "worker's {}; to change it, run {}",
                         config.name, stored, own,
                         advised_command("tasks limit", {config.name, std::to_string(own)}, {},
                                         key_namespace))};
}

// Lowers a task's attempt count if the attempt was lost in an outage, or never reached the user.
//
// Invariants:
// - No finish(), fail() or put_back() has succeeded for this attempt. The constructor checks this.
// - Each write requires that the task's record has not changed since the machine read it.
class ReleaseMachine final : public machine::TxnLoop<void>, public session::SessionMember {
 public:
  explicit ReleaseMachine(std::shared_ptr<const AttemptState> state)
      : TxnLoop(Instant::max()), state_(std::move(state)) {
    CONCLAVE_CHECK(!state_->has_ended, "an attempt that has ended is not released");
  }

 private:
  // The read also deletes our lock key, so that a delayed request cannot start the task later.
  Txn next(machine::Clocks) override {
    is_reading_ = !write_;
    if (auto write = std::exchange(write_, std::nullopt)) return *std::move(write);
    Txn read{.success = {Get{state_->keys.task(state_->record.id)}, Delete{state_->lock_key}}};
    append(read.success, state_->unreserve);
    return read;
  }
  void on_answer(machine::Clocks clocks, const TxnResult& response) override {
    if (!is_reading_) return response.succeeded ? end({}) : void();
    const KeyValue& task = key_at(response, 0);
    Record record = Record::of(task);
    // This attempt did not end in a quick requeue, so reset the count of consecutive requeues.
    if (record.slot == state_->slot) record.quick_requeues = 0;
    std::vector<Op> ops = after_giving_back(state_->keys, record, state_->slot, clocks.wall_ms);
    if (ops.empty()) return end({});
    ops.emplace_back(Delete{state_->keys.claim(state_->slot)});
    write_ = Txn{.compares = {modified_at(task.key, task.mod_revision)}, .success = std::move(ops)};
  }
  bool goes_on_when_full(const Error&) override { return true; }
  void on_session_lost(const Error&) override {}
  // Keep the session from deleting the claim key, which would make this worker look dead.
  void list_keys(session::KeySet& keys) const override {
    keys.insert(state_->keys.claim(state_->slot));
  }

  std::shared_ptr<const AttemptState> state_;
  std::optional<Txn> write_;
  bool is_reading_ = false;
};

}  // namespace

struct Worker::Take {
  bool leads_group() const { return claim && !config.only_if_free; }
  Instant first_attempt_end() const { return began_at + session::kFirstAttemptTime; }
  Duration timeout() const { return std::max(config.deadline, began_at) - began_at; }

  Core session;
  TakeConfig config;
  Taken done;
  Instant began_at;
  // Worker::start() sets the next five fields, once this take() call can begin its search.
  std::shared_ptr<session::Claim> claim{};
  Core lock_session{};
  std::shared_ptr<const AttemptState> state{};
  std::int64_t began_after_revision = 0;
  Instant queued_at{};
  bool is_cancelled = false;
  Executor::TimerId deadline_timer = 0;
  std::optional<std::stop_callback<Executor::Task>> on_stop{};
};

Worker::Worker(Store& store, WorkerConfig config)
    : memory_(store.executor().keep_in_memory()), store_(store), config_(std::move(config)) {}

void Worker::take(const Core& session, TakeConfig config, const std::stop_token& stop, Taken done) {
  if (is_closed_ || stop.stop_requested()) return done(cancelled());
  if (const std::optional<Error> loss = session->why_lost()) return done(*loss);
  if (session != session_) {
    if (session_) session_->dismiss(shared_from_this());
    close_lock_session();
    session_ = session;
    session_->enlist(shared_from_this());
    hints_ = std::make_shared<Hints>();
    hints_->restraint = {name_of_worker(config_.owner), config_.options.retry_pause};
  }
  Executor& executor = store_.executor();
  const auto take = std::make_shared<Take>();
  take->session = session;
  take->config = config;
  take->done = std::move(done);
  take->began_at = executor.now();
  takes_.push_back(take);
  const auto with_take = [this, weak = std::weak_ptr(take)](auto act) {
    return machine::if_alive(*this, [weak, act] {
      if (const auto waiting = weak.lock(); waiting && waiting->done) act(waiting);
    });
  };
  take->on_stop.emplace(stop, [&executor, task = with_take([this](const auto& one) {
                                            cancel(one);
                                          })] { executor.post(task); });
  if (config.deadline != Instant::max()) {
    // These timers enforce the deadline until start() runs. After that, the TaskMachine does.
    const auto check = with_take([this](const auto&) { advance(); });
    take->deadline_timer = executor.run_at(config.deadline, check);
    if (config.deadline < take->first_attempt_end())
      executor.run_at(take->first_attempt_end(), check);
  }
  advance();
}

void Worker::on_session_lost(const Error&) {
  const auto alive = shared_from_this();
  // The main session cleans up our lock keys. If that session is lost, revoke the lock's lease too.
  if (lock_session_ && (lock_session_->is_lost() || session_->is_lost())) close_lock_session();
  advance();
}

// Reports the lock keys that are in use, so that the lock's session does not delete them as stale.
void Worker::list_keys(session::KeySet& keys) const {
  for (const auto& take : takes_) {
    if (take->claim) keys.insert(take->state->lock_key);
  }
  // A ReleaseMachine deletes its own lock key, in the same Txn as the reserved claims.
  keys.insert(open_releases_.begin(), open_releases_.end());
}

void Worker::advance() {
  if (!hints_) return;
  const Instant now = store_.executor().now();
  const bool has_groups = now >= hints_->no_groups_until;
  std::vector<std::shared_ptr<Take>> takes = takes_;
  // One call (the leader) takes the lock and starts tasks for the other calls.
  // Calls with `until_empty` have a separate leader, so this array is indexed by that option.
  std::array<bool, 2> has_leader{};
  if (has_groups) {
    for (const auto& take : takes) has_leader[take->config.until_empty] |= take->leads_group();
    // Let the call with the latest deadline lead, because a leader that times out loses the group's
    // place in the lock's queue.
    std::ranges::stable_sort(takes, std::greater(),
                             [](auto& take) { return take->config.deadline; });
  }
  std::size_t group_size = 0;
  for (const std::shared_ptr<Take>& take : takes) {
    if (take->claim || !take->done) continue;
    const bool is_late = now >= take->config.deadline;
    if (const std::optional<Error> loss = take->session->why_lost()) {
      finish(take, *loss);
    } else if (is_late && (now >= take->first_attempt_end() || pause_timer_ != 0)) {
      const bool is_in_group = is_registered_ && pause_timer_ == 0;
      finish(take, is_in_group ? timeout_of(*take)
                               : session::error_of_wait(last_error_, take->timeout()));
    } else if (pause_timer_ != 0 || !open_releases_.empty() || is_closed_) {
      // Wait. While an attempt is being returned to the queue, the queue may wrongly look empty.
    } else if (!lock_session_) {
      open_lock_session();
    } else if (has_leader[take->config.until_empty] && !take->config.only_if_free && !is_late) {
      group_size = std::min(group_size + 1, kGroupMax - 1);
    } else if (is_registered_) {
      start(take);
      has_leader[take->config.until_empty] |= has_groups && take->leads_group();
    }
  }
  std::vector<std::uint64_t>& nonces = hints_->group_nonces;
  for (; nonces.size() > group_size; nonces.pop_back()) session_->return_nonce(nonces.back());
  while (nonces.size() < group_size) nonces.push_back(session_->borrow_nonce());
}

// A take() call in a group might never send a request, so it learns of an outage from `hints_`.
Error Worker::timeout_of(const Take& take) const {
  const std::optional<Error>& outage = hints_->outage;
  if (!outage) return {Errc::timed_out, "the wait for a task of " + config_.name + " timed out"};
  return session::error_of_wait({Errc::unavailable, outage->message, outage->reason},
                                take.timeout());
}

// Hands an already started task to a waiting take() call. If no call waits, requeues the task.
void Worker::pass_on(const Core& session, const GroupMember& member) {
  if (!member.state->start) return clean_up(session, member.state);
  const auto waiting = std::ranges::find_if(
      takes_, [&session](const auto& take) { return !take->claim && take->session == session; });
  if (waiting != takes_.end()) return start(std::shared_ptr(*waiting), &member);
  const auto stand_in = std::make_shared<Take>();
  stand_in->session = session;
  stand_in->done = [now = store_.executor().now()](const Result<std::shared_ptr<Attempt>>& taken) {
    if (taken)
      (*taken)->drop(
          now, [] {}, /*is_unused=*/true);
  };
  start(stand_in, &member);
}

// The queue's lock has its own short lease, so that a frozen worker blocks the others only briefly.
void Worker::open_lock_session() {
  const session::SessionConfig config{.ttl = config_.lock_ttl,
                                      .margin = session::default_margin(config_.lock_ttl),
                                      .open_timeout = machine::kRequestTimeout,
                                      .close_timeout = std::chrono::seconds(1)};
  lock_session_ = std::make_shared<session::SessionCore>(store_, config, session_->draw_nonce());
  // A restore can bring back reserved claims, which the session then has to delete.
  lock_session_->add_member_prefix(Keys(config_.name).claim());
  lock_session_->open(machine::if_alive(
      *this, [this, weak = std::weak_ptr(lock_session_)](const Result<void>& opened) {
        if (!lock_session_ || lock_session_ != weak.lock()) return;
        if (!opened) return on_setback(opened.error());
        lock_session_->enlist(shared_from_this());
        register_worker();
      }));
}

void Worker::register_worker() {
  const Keys keys(config_.name);
  const LeaseId lease = lock_session_->lease();
  // Add a suffix, because a key that ends in its lease id would be mistaken for an etcd lock key.
  Txn txn{.success = {Put{.key = keys.worker(hex(static_cast<std::uint64_t>(lease)) + "-worker"),
                          .value = config_.owner.encode(),
                          .lease = lease}}};
  if (config_.options.initial_limit > 0) {
    txn.compares.push_back(absent(keys.limit()));
    txn.failure = txn.success;
    txn.failure.emplace_back(read_prefix(keys.state()));
    txn.success.emplace_back(Put{keys.limit(), std::to_string(config_.options.initial_limit)});
    txn.success.emplace_back(Put{.key = keys.worker_limit()});
  }
  const Duration timeout = std::max(machine::kRequestTimeout, store_.write_timeout());
  store_.txn(std::move(txn), store_.executor().now() + timeout,
             machine::if_alive(*this, [this, lease](const Result<TxnResult>& response) {
               if (!lock_session_ || lock_session_->lease() != lease) return;
               if (!response) return on_setback(response.error());
               const auto good = check_stored_limit(config_, *response, store_.key_namespace());
               if (!good) return on_setback(good.error());
               is_registered_ = true;
               look_for_stray_keys(lease, {});
               advance();
             }));
}

// An undetected restore of etcd can bring back a lock key that we deleted, which blocks the queue.
// So check regularly for lock keys that no take() call owns, and revoke the lease if a key is found
// twice in a row. `suspects` has the create revisions that the previous check found.
void Worker::look_for_stray_keys(LeaseId lease, std::vector<std::int64_t> suspects) {
  const auto is_current = [this, lease] {
    return lock_session_ && lock_session_->lease() == lease;
  };
  const auto judge = [this, lease, is_current,
                      suspects = std::move(suspects)](const Result<TxnResult>& response) {
    if (!is_current()) return;
    if (!response) return look_for_stray_keys(lease, suspects);
    std::vector<std::int64_t> strays;
    for (const KeyValue& kv : read_at(*response, 0).kvs) {
      const auto owns_it = [&kv](const auto& take) {
        return take->state && take->state->lock_key == kv.key &&
               kv.create_revision > take->began_after_revision;
      };
      if (std::ranges::none_of(takes_, owns_it)) strays.push_back(kv.create_revision);
    }
    if (std::ranges::find_first_of(strays, suspects) == strays.end()) {
      return look_for_stray_keys(lease, std::move(strays));
    }
    close_lock_session();
    advance();
  };
  Executor& executor = store_.executor();
  executor.run_at(executor.now() + kStrayKeyInterval,
                  machine::if_alive(*this, [this, lease, is_current, judge] {
                    if (!is_current()) return;
                    const std::string own = Keys(config_.name).lock_name() + "/" +
                                            hex(static_cast<std::uint64_t>(lease)) + "+";
                    store_.txn({.success = {read_prefix(own)}},
                               store_.executor().now() + machine::kRequestTimeout,
                               machine::if_alive(*this, judge));
                  }));
}

void Worker::on_setback(const Error& error) {
  const bool must_wait = machine::is_store_full(error) || error.code == Errc::would_block;
  if (!is_registered_) close_lock_session();
  if (!must_wait && !machine::is_transient(error.code) && error.code != Errc::not_found) {
    for (const std::shared_ptr<Take>& take : std::vector(takes_)) {
      if (!take->claim) finish(take, error);
    }
    return;
  }
  last_error_ = {must_wait ? Errc::timed_out : Errc::unavailable, error.message, error.reason};
  if (pause_timer_ != 0) return;
  pause_timer_ = store_.executor().run_at(store_.executor().now() + kPauseAfterSetback,
                                          machine::if_alive(*this, [this] {
                                            pause_timer_ = 0;
                                            advance();
                                          }));
}

// Revokes the lock's lease. Calls that were waiting for the lock start over with a new lease.
void Worker::close_lock_session() {
  const Core closed = std::exchange(lock_session_, nullptr);
  if (!closed) return;
  is_registered_ = false;
  closed->dismiss(shared_from_this());
  close_session(closed, {Errc::session_lost, "the worker has left the queue"});
  for (const std::shared_ptr<Take>& take : std::vector(takes_)) {
    if (const auto claim = take->claim; claim && take->lock_session == closed) claim->cancel();
  }
}

void Worker::close_session(const Core& session, const Error& reason) {
  ++closing_sessions_;
  session->close(reason, [self = shared_from_this(), session](const Result<void>&) {
    --self->closing_sessions_;
    self->report_if_closed();
  });
}

void Worker::start(const std::shared_ptr<Take>& take, const GroupMember* member) {
  const auto state = member ? member->state : std::make_shared<AttemptState>(Keys(config_.name));
  // A `member` already has a task and needs no lock. Lease 0 makes its lock key match no real key.
  const LeaseId lock_lease = member ? 0 : lock_session_->lease();
  const auto claim = std::make_shared<session::Claim>(
      take->session,
      [worker = config_, config = take->config, state, hints = hints_, lock_lease](
          LeaseId lease, std::uint64_t nonce) {
        return std::make_unique<TaskMachine>(worker, config, state, hints, lease, lock_lease,
                                             nonce);
      },
      /*reuses_keys=*/true);
  if (member) claim->use_nonce(member->nonce);
  take->claim = claim;
  take->lock_session = lock_session_;
  take->state = state;
  take->queued_at = store_.executor().now();
  take->began_after_revision = hints_->revision;
  claim->start([self = shared_from_this(), take,
                state](const Result<void>& granted) { self->on_taken(take, state, granted); },
               nullptr);
}

void Worker::on_taken(const std::shared_ptr<Take>& take, const std::shared_ptr<AttemptState>& state,
                      const Result<void>& granted) {
  // Hand out the tasks that this call started for other calls. Do so before clearing `take->claim`,
  // or the remaining calls would see no leader and queue for the lock themselves.
  for (const GroupMember& member : std::exchange(state->group, {})) pass_on(take->session, member);
  const std::shared_ptr<session::Claim> claim = std::exchange(take->claim, nullptr);
  if (lock_session_) lock_session_->note_release();
  if (granted) {
    // This wait never succeeds. It only serves to run clean_up(), via `fail`, when the claim ends.
    claim->add_wait({.attempt = [] { return false; },
                     .fail = [self = shared_from_this(), session = take->session,
                              state](const Error&) { self->clean_up(session, state); }});
    finish(take, std::make_shared<Attempt>(claim, state));
    if (!state->start) advance();
    return;
  }
  Error error = granted.error();
  // This call may have missed an outage that the worker's other calls have seen.
  if (error.code == Errc::timed_out && !take->config.only_if_free) error = timeout_of(*take);
  const bool has_lost_lock_lease = state->recovery == Recovery::reopen_lock_session;
  // Retry a take() call that close_lock_session() has cancelled. If the user has cancelled
  // the call, `is_cancelled` prevents the retry below.
  const bool takes_again = state->recovery == Recovery::take_again || has_lost_lock_lease ||
                           error.code == Errc::cancelled;
  if (take->config.only_if_free && error.code == Errc::timed_out) {
    error = {Errc::would_block, "another worker has kept the lock of " + config_.name};
  }
  if (machine::is_store_full(error) || (takes_again && error.code == Errc::would_block))
    on_setback(error);
  // Begin to requeue an unused task before we reply, because the user may call take() right away.
  clean_up(take->session, state);
  if (!takes_again || take->is_cancelled) finish(take, take->is_cancelled ? cancelled() : error);
  if (error.code == Errc::not_found) {
    // The queue is empty, so also end the `until_empty` calls that began before this search.
    for (const std::shared_ptr<Take>& other : std::vector(takes_)) {
      if (!other->claim && other->config.until_empty && other->began_at <= take->queued_at)
        finish(other, error);
    }
  }
  if (has_lost_lock_lease && take->lock_session == lock_session_) close_lock_session();
  advance();
}

void Worker::cancel(const std::shared_ptr<Take>& take) {
  take->is_cancelled = true;
  if (const auto claim = take->claim) return claim->cancel();
  finish(take, cancelled());
  advance();
}

void Worker::finish(const std::shared_ptr<Take>& take, Result<std::shared_ptr<Attempt>> result) {
  const Taken done = std::exchange(take->done, nullptr);
  if (!done) return;
  store_.executor().cancel(take->deadline_timer);
  take->on_stop.reset();
  std::erase(takes_, take);
  done(std::move(result));
  report_if_closed();
}

void Worker::clean_up(const Core& session, const std::shared_ptr<AttemptState>& state) {
  if (state->has_failed) hints_->restraint.on_end(*state->has_failed, store_.executor().now());
  if (state->owes_release && !state->has_ended) {
    const auto open = open_releases_.insert(state->lock_key);
    const auto release = std::make_shared<ReleaseMachine>(state);
    session->enlist(release);
    const auto done = [self = shared_from_this(), session, release, open](const Result<void>&) {
      session->dismiss(release);
      self->open_releases_.erase(open);
      self->advance();
      self->report_if_closed();
    };
    machine::start_txn_loop(store_, release, {}, done);
  }
  if (state->recovery != Recovery::close_sessions) return;
  close_session(session, session::store_went_back_error());
}

void Worker::close(std::function<void()> done) {
  const auto alive = shared_from_this();
  is_closed_ = true;
  for (const std::shared_ptr<Take>& take : std::vector(takes_)) cancel(take);
  close_lock_session();
  if (session_) session_->dismiss(alive);
  on_closed_ = std::move(done);
  report_if_closed();
}

void Worker::report_if_closed() {
  if (!takes_.empty() || !open_releases_.empty() || closing_sessions_ > 0) return;
  if (const auto done = std::exchange(on_closed_, nullptr)) done();
}

}  // namespace conclave::tasks
