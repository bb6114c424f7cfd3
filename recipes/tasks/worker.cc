#include "conclave/tasks/worker.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::tasks {
namespace {

// After the store has given no lease or has been full.
constexpr Duration kPauseAfterSetback = std::chrono::milliseconds(500);

constexpr Duration kStrayKeyInterval = std::chrono::seconds(30);

// Takes back an attempt that the store may count although it was not used.
class GiveBackMachine final : public Exchange<void> {
 public:
  explicit GiveBackMachine(std::shared_ptr<const Terms> terms)
      : Exchange(Instant::max()), terms_(std::move(terms)) {}

 private:
  // The transaction that starts the task can arrive for as long as the lock's key exists.
  Txn next(Clocks) override {
    is_reading_ = !write_;
    if (auto write = std::exchange(write_, std::nullopt)) return *std::move(write);
    return {.success = {Get{terms_->keys.task(terms_->record.id)}, Delete{terms_->lock_key}}};
  }
  void on_answer(Clocks clocks, const TxnResult& answer) override {
    if (!is_reading_) return answer.succeeded ? end({}) : void();
    const KeyValue& task = key_at(answer, 0);
    Record record = Record::of(task);
    // A lost attempt ends a row of quick put-backs.
    if (record.slot == terms_->slot) record.quick_put_backs = 0;
    std::vector<Op> ops = after_giving_back(terms_->keys, record, terms_->slot, clocks.wall_ms);
    if (ops.empty()) return end({});
    ops.emplace_back(Delete{terms_->keys.claim(terms_->slot)});
    write_ = Txn{.compares = {modified_at(task.key, task.mod_revision)}, .success = std::move(ops)};
  }
  bool goes_on_when_full(const Error&) override { return true; }

  std::shared_ptr<const Terms> terms_;
  std::optional<Txn> write_;
  bool is_reading_ = false;
};

Error cancelled() {
  return {Errc::cancelled, "the wait for a task was cancelled"};
}

}  // namespace

struct Worker::Take {
  Core session;
  TakeConfig config;
  Taken done;
  Instant began_at;
  std::shared_ptr<session::Claim> claim{};  // null while it waits for the lock's lease
  Core lock_session{};                      // of `claim`
  std::shared_ptr<const Terms> terms{};     // likewise
  std::int64_t began_after_revision = 0;    // likewise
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
    // A claim keeps its deadline itself.
    take->deadline_timer =
        executor.run_at(config.deadline, with_take([this](const auto&) { advance(); }));
  }
  advance();
}

void Worker::on_session_lost(const Error&) {
  const auto alive = shared_from_this();
  // Nobody would remove our keys from the lock's queue without the first session.
  if (lock_session_ && (lock_session_->is_lost() || session_->is_lost())) close_lock_session();
  advance();
}

// Starts or ends the takes that have no claim.
void Worker::advance() {
  const Instant now = store_.executor().now();
  for (const std::shared_ptr<Take>& take : std::vector(takes_)) {
    if (take->claim || !take->done) continue;
    if (const std::optional<Error> loss = take->session->why_lost()) {
      finish(take, *loss);
    } else if (now >= take->config.deadline) {
      finish(take, session::error_of_wait(last_error_, now - take->began_at));
    } else if (pause_timer_ != 0 || give_backs_ > 0 || is_closed_) {
      // The queue may look empty until the attempt is given back.
    } else if (!lock_session_) {
      open_lock_session();
    } else if (is_registered_) {
      start(take);
    }
  }
}

// A frozen worker keeps the lock for as long as this lease lives, so it is shorter than a task's.
void Worker::open_lock_session() {
  const session::SessionConfig config{.ttl = config_.lock_ttl,
                                      .margin = session::default_margin(config_.lock_ttl),
                                      .open_timeout = machine::kRequestTimeout,
                                      .close_timeout = std::chrono::seconds(1)};
  lock_session_ = std::make_shared<session::SessionCore>(store_, config, session_->draw_nonce());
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
  // A key that ends in its lease would pass for a contender of etcd's recipes.
  Txn txn{.success = {Put{.key = keys.worker(hex(static_cast<std::uint64_t>(lease)) + "-worker"),
                          .value = config_.owner.encode(),
                          .lease = lease}}};
  if (config_.options.initial_limit > 0) {
    txn.compares.push_back(absent(keys.limit()));
    txn.failure = txn.success;
    txn.success.emplace_back(Put{keys.limit(), std::to_string(config_.options.initial_limit)});
  }
  const Duration timeout = std::max(machine::kRequestTimeout, store_.write_timeout());
  store_.txn(std::move(txn), store_.executor().now() + timeout,
             machine::if_alive(*this, [this, lease](const Result<TxnResult>& answer) {
               if (!lock_session_ || lock_session_->lease() != lease) return;
               if (!answer) return on_setback(answer.error());
               is_registered_ = true;
               look_for_stray_keys(lease, {});
               advance();
             }));
}

// A restore of etcd can bring back a key that we have removed, and go unnoticed. That key would
// block the queue for as long as our lease lives. `suspects` had no take at the previous look.
void Worker::look_for_stray_keys(LeaseId lease, std::vector<std::int64_t> suspects) {
  const auto is_current = [this, lease] {
    return lock_session_ && lock_session_->lease() == lease;
  };
  const auto judge = [this, lease, is_current,
                      suspects = std::move(suspects)](const Result<TxnResult>& answer) {
    if (!is_current()) return;
    if (!answer) return look_for_stray_keys(lease, suspects);
    std::vector<std::int64_t> strays;
    for (const KeyValue& kv : read_at(*answer, 0).kvs) {
      const auto owns_it = [&kv](const auto& take) {
        return take->terms && take->terms->lock_key == kv.key &&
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
  const bool is_full = machine::is_store_full(error);
  if (!is_registered_) close_lock_session();
  if (!is_full && !machine::is_transient(error.code) && error.code != Errc::not_found) {
    for (const std::shared_ptr<Take>& take : std::vector(takes_)) {
      if (!take->claim) finish(take, error);
    }
    return;
  }
  last_error_ = {is_full ? Errc::timed_out : Errc::unavailable, error.message, error.reason};
  if (pause_timer_ != 0) return;
  pause_timer_ = store_.executor().run_at(store_.executor().now() + kPauseAfterSetback,
                                          machine::if_alive(*this, [this] {
                                            pause_timer_ = 0;
                                            advance();
                                          }));
}

// The takes that wait under that lease begin again.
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

void Worker::start(const std::shared_ptr<Take>& take) {
  const auto terms = std::make_shared<Terms>(Keys(config_.name));
  const auto claim = std::make_shared<session::Claim>(
      take->session,
      [worker = config_, config = take->config, terms, hints = hints_,
       lock_lease = lock_session_->lease()](LeaseId lease, std::uint64_t nonce) {
        return std::make_unique<TaskMachine>(worker, config, terms, hints, lease, lock_lease,
                                             nonce);
      },
      /*reuses_keys=*/true);
  take->claim = claim;
  take->lock_session = lock_session_;
  take->terms = terms;
  take->began_after_revision = hints_->revision;
  claim->start([self = shared_from_this(), take,
                terms](const Result<void>& granted) { self->on_taken(take, terms, granted); },
               nullptr);
}

void Worker::on_taken(const std::shared_ptr<Take>& take, const std::shared_ptr<Terms>& terms,
                      const Result<void>& granted) {
  const std::shared_ptr<session::Claim> claim = std::exchange(take->claim, nullptr);
  if (granted) {
    // A claim cancels its waits when it has ended.
    claim->add_wait({.attempt = [] { return false; },
                     .fail = [self = shared_from_this(), session = take->session,
                              terms](const Error&) { self->clean_up(session, terms); }});
    return finish(take, std::make_shared<Attempt>(claim, terms));
  }
  Error error = granted.error();
  // Only close_lock_session() cancels a claim without the user's wish.
  const bool takes_again = terms->takes_again || error.code == Errc::cancelled;
  if (take->config.only_if_free && error.code == Errc::timed_out) {
    error = {Errc::would_block, "another worker has kept the lock of " + config_.name};
  }
  if (machine::is_store_full(error)) on_setback(error);
  // The user may take again at once, so the give-back has to be under way by then.
  clean_up(take->session, terms);
  if (!takes_again || take->is_cancelled) finish(take, take->is_cancelled ? cancelled() : error);
  if (terms->has_lost_lease && take->lock_session == lock_session_) close_lock_session();
  advance();
}

void Worker::cancel(const std::shared_ptr<Take>& take) {
  take->is_cancelled = true;
  if (const auto claim = take->claim) return claim->cancel();
  finish(take, cancelled());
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

void Worker::clean_up(const Core& session, const std::shared_ptr<Terms>& terms) {
  if (terms->owes_give_back && !terms->has_ended) {
    ++give_backs_;
    start_exchange(store_, std::make_shared<GiveBackMachine>(terms), {},
                   [self = shared_from_this()](const Result<void>&) {
                     --self->give_backs_;
                     self->advance();
                     self->report_if_closed();
                   });
  }
  if (!terms->has_seen_restore) return;
  close_session(session,
                {Errc::session_lost, session::kStoreWentBack, ErrorReason::store_replaced});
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
  if (!takes_.empty() || give_backs_ > 0 || closing_sessions_ > 0) return;
  if (const auto done = std::exchange(on_closed_, nullptr)) done();
}

}  // namespace conclave::tasks
