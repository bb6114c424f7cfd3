#include "conclave/failover/candidate.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <future>
#include <list>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "conclave/base/backoff.h"
#include "conclave/base/check.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/timeout.h"
#include "conclave/election/leader_state.h"
#include "conclave/failover/candidate/candidate_core.h"
#include "conclave/failover/host/running_mark.h"
#include "conclave/machine/driver.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/session_machine.h"
#include "conclave/store/async_call.h"
#include "conclave/store/patience.h"

namespace conclave {
namespace election {

namespace {

// How long a destructor waits for an unresponsive cluster to delete the key and revoke the lease.
constexpr Duration kLeavingTime = std::chrono::seconds(3);
constexpr Duration kClockPoll = std::chrono::milliseconds(50);

Error no_term_error() {
  return {Errc::not_held, "this candidate does not lead; nothing was published"};
}

// Wraps `callback` to run with the signal mask `mask`. Our threads block all signals, and a child
// process that the callback starts would otherwise inherit the blocked signals.
template <class Returned, class... Arguments>
void run_under_mask(std::function<Returned(Arguments...)>& callback, const sigset_t& mask) {
  if (!callback) return;
  callback = [inner = std::move(callback), mask](Arguments... arguments) {
    const ScopedSignalMask scope(SIG_SETMASK, mask);
    return inner(std::forward<Arguments>(arguments)...);
  };
}

CandidateOptions with_mask_of_this_thread(CandidateOptions options) {
  const sigset_t mask = signal_mask_of_this_thread();
  run_under_mask(options.while_leading, mask);
  run_under_mask(options.on_leader, mask);
  run_under_mask(options.on_demote, mask);
  run_under_mask(options.on_follower, mask);
  run_under_mask(options.on_trouble, mask);
  run_under_mask(options.follow, mask);
  run_under_mask(options.read_position, mask);
  run_under_mask(options.detach, mask);
  return options;
}

// After the callback thread has ended, nobody can carry out requests such as a demotion. So respond
// to each request here, or the election's state machine (`core`) would wait for ever.
void answer_without_thread(CandidateCore& core, const Order& order) {
  std::optional<Report> report;
  if (order.kind == Order::Kind::stop || order.kind == Order::Kind::clean_up) {
    report = Report::demotion_failed;
  }
  if (order.kind == Order::Kind::wait) report = Report::waiting;
  if (order.kind == Order::Kind::pause) report = Report::paused;
  if (report) core.post([report = *report](CandidateCore& self) { self.on_report(report); });
}

}  // namespace

// Runs the user's callbacks on its own thread, whenever the election's state machine
// (CandidateCore) asks to promote the service, to demote it, or to make it follow a leader.
class CandidateThread : public std::enable_shared_from_this<CandidateThread> {
 public:
  CandidateThread(std::shared_ptr<CandidateCore> core, CandidateOptions options)
      : core_(std::move(core)), options_(with_mask_of_this_thread(std::move(options))) {}
  CandidateThread(const CandidateThread&) = delete;
  CandidateThread& operator=(const CandidateThread&) = delete;
  // The thread holds a reference to this object, so it has finished its work by now.
  ~CandidateThread() {
    if (thread_.joinable()) thread_.detach();
  }

  Result<void> start() {
    CandidateListener listener;
    // This object owns the core, so the core's callbacks hold weak references to avoid a cycle. The
    // thread keeps this object alive until the core has finished.
    listener.order = [weak = weak_from_this(), &core = *core_](const Order& order,
                                                               const auto& turn) {
      const std::shared_ptr<CandidateThread> self = weak.lock();
      if (!self || self->has_left_core_) return answer_without_thread(core, order);
      self->take(order, turn);
    };
    listener.trouble =
        machine::if_alive(*this, [this](const Error& error) { update([&] { trouble_ = error; }); });
    listener.finished = machine::if_alive(*this, [this](const Finished& finished) {
      following_.request_stop();
      detaching_.request_stop();
      update([&] { finished_ = finished; });
    });
    listener.read_position = machine::if_alive(
        *this, [this](std::uint64_t serial) { update([&] { position_serial_ = serial; }); });
    listener.deadline_extended = machine::if_alive(
        *this, [this](Instant until) { update([&] { promised_until_ = until; }); });
    core_->post([listener = std::move(listener)](CandidateCore& core) { core.start(listener); });
    on_shutdown_.emplace(core_->executor().shutdown_token(), [this] { end_without_core(); });
    Result<void> started = try_to_start([this] {
      const ScopedSignalMask blocked;
      if (options_.read_position) positions_ = std::jthread([this] { read_positions(); });
      thread_ = std::thread([self = shared_from_this()] { self->run(); });
    });
    if (started) return started;
    core_->post([](CandidateCore& core) { core.quit(); });
    end_without_core();
    positions_ = {};
    return started;
  }

  // Demotes the service, and then waits for the cluster until `patience` has passed.
  Result<void> close(Duration patience = Timeout::kLongest) {
    const Executor& executor = core_->executor();
    if (!executor.runs_here() && !executor.shutdown_token().stop_requested()) {
      return forked_child_error();
    }
    core_->post([](CandidateCore& core) { core.quit(); });
    if (machine::is_own_thread(executor) || of_this_thread() == this) {
      return machine::background_error("closing the candidate");
    }
    const std::lock_guard closing(closing_);
    if (!thread_.joinable()) return {};
    const bool has_finished = wait_for_core(patience);
    if (!has_finished) end_without_core();
    thread_.join();
    if (!has_finished && !has_given_up_demotion_) {
      return no_reply_error(executor, /*has_begun=*/true, /*is_write=*/true);
    }
    if (!finished_.value().demotion_due && !has_given_up_demotion_) return {};
    return Error{Errc::refused, "on_demote has failed, and the candidate has left"};
  }

  void close_quietly() {
    const DestructorWait wait(core_->executor(), kLeavingTime);
    static_cast<void>(close(wait.timeout() < kLeavingTime ? wait.timeout() : Timeout::kLongest));
  }

  CandidateCore& core() const { return *core_; }

  bool leads() const {
    const std::lock_guard lock(mutex_);
    return promoted_ && !stops_ && turn_ &&
           (turn_->valid() || core_->executor().now() < promised_until_);
  }

  std::shared_ptr<session::Claim> turn() const {
    const std::lock_guard lock(mutex_);
    return turn_;
  }

 private:
  struct DetachOrder {
    Fence ended;
    std::stop_token over;
  };

  template <class Change>
  void update(Change change) {
    const std::lock_guard lock(mutex_);
    change();
    changed_.notify_all();
  }

  static const CandidateThread*& of_this_thread() {
    thread_local const CandidateThread* candidate = nullptr;
    return candidate;
  }

  // Waits for the election's state machine to shut down, and returns true once it has. Gives up and
  // returns false if the event loop is blocked. Also gives up after `patience`, unless the service
  // still has to be demoted.
  bool wait_for_core(Duration patience) {
    const Executor& executor = core_->executor();
    const Instant began = executor.now();
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, kClockPoll, [this] { return finished_.has_value(); })) {
      const Duration waited = executor.now() - began;
      const bool is_stuck = waited >= std::min(patience, kLeavingTime) && is_blocked(executor);
      if (is_stuck || (waited >= patience && !turn_ && !cleans_up_)) {
        has_left_core_ = true;
        return false;
      }
    }
    return true;
  }

  // Stops the callbacks at once, for when the Client's event loop is blocked or being destroyed.
  void end_without_core() {
    std::unique_lock lock(mutex_);
    auto sources = stop_sources_;
    lock.unlock();
    for (std::stop_source& source : sources) source.request_stop();
    update([this] {
      stops_ = true;
      if (!finished_) finished_.emplace();
    });
  }

  // Runs on the executor.
  void take(const Order& order, const std::shared_ptr<session::Claim>& turn) {
    using Kind = Order::Kind;
    std::optional<Leader> leader;
    if (order.kind == Kind::follow) {
      leader = Leader{order.key, order.value, order.fence, order.lease, order.mod_revision};
      // Do not interrupt a `follow` callback that is already at work for this leader. The callback
      // may have caused this repeated request itself, by restarting the service.
      const std::lock_guard lock(mutex_);
      if (followed_ == leader) return;
    }
    const bool ends_detaching =
        order.kind == Kind::follow || order.kind == Kind::lead || order.kind == Kind::clean_up;
    if (ends_detaching) std::exchange(detaching_, {}).request_stop();
    std::exchange(following_, {}).request_stop();
    // `over_` tells on_leader that its term must end. A leader that continues after a failover
    // pause keeps the same token, so make a new token only if the old one has fired.
    if (order.kind == Kind::lead && over_.stop_requested()) over_ = {};
    if (order.kind == Kind::stop || order.kind == Kind::clean_up) over_.request_stop();
    update([&] {
      leader_ = std::move(leader);
      followed_.reset();
      following_token_ = following_.get_token();
      stop_sources_ = {over_, following_, detaching_};
      stops_ = order.kind == Kind::stop || finished_;
      if (order.kind == Kind::wait) ++unanswered_waits_;
      if (ends_detaching) detach_order_.reset();
      if (order.kind == Kind::detach) detach_order_ = {order.fence, detaching_.get_token()};
      pauses_ = pauses_ || order.kind == Kind::pause;
      cleans_up_ = cleans_up_ || order.kind == Kind::clean_up;
      if (order.kind != Kind::lead) return;
      turn_ = turn;
      continues_ = order.continues;
      term_over_ = over_;
    });
  }

  void report(Report what, Fence followed = {}) {
    core_->post([what, followed](CandidateCore& core) { core.on_report(what, followed); });
  }

  void run() {
    of_this_thread() = this;
    const std::jthread positions = std::move(positions_);
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] {
        return finished_ || turn_ || cleans_up_ || leader_ || detach_order_ || trouble_ ||
               unanswered_waits_ > 0;
      });
      if (finished_) return forget_terms();
      if (unanswered_waits_ > 0) {
        --unanswered_waits_;
        report(Report::waiting);
      } else if (turn_) {
        serve_term(lock);
      } else if (std::exchange(cleans_up_, false)) {
        demote(lock);
        report(Report::demoted);
      } else if (trouble_) {
        report_trouble(lock);
      } else if (detach_order_) {
        detach(lock);
      } else {
        follow(lock);
      }
    }
  }

  void read_positions() {
    of_this_thread() = this;
    std::unique_lock lock(mutex_);
    while (!finished_) {
      const std::uint64_t serial = position_serial_;
      lock.unlock();
      const Result<std::int64_t> position = options_.read_position();
      const Rank rank = position ? Rank(*position) : Rank();
      core_->post([rank, serial](CandidateCore& core) { core.set_rank(rank, serial); });
      lock.lock();
      changed_.wait_for(lock, std::chrono::seconds(1),
                        [&] { return finished_ || position_serial_ != serial; });
    }
  }

  void report_trouble(std::unique_lock<std::mutex>& lock) {
    const std::optional<Error> trouble = std::exchange(trouble_, std::nullopt);
    lock.unlock();
    if (trouble && options_.on_trouble) options_.on_trouble(*trouble);
    lock.lock();
  }

  void follow(std::unique_lock<std::mutex>& lock) {
    const Leader leader = std::exchange(leader_, std::nullopt).value();
    const std::stop_token over = following_token_;
    if (options_.follow) followed_ = leader;
    for (Backoff pauses = machine::kRetryBackoff; !over.stop_requested(); report_trouble(lock)) {
      lock.unlock();
      if (options_.on_follower) options_.on_follower(leader);
      const bool succeeded = !options_.follow || options_.follow(leader, over).has_value();
      lock.lock();
      if (over.stop_requested()) return;
      report(succeeded ? Report::followed : Report::following_failed, leader.fence);
      if (succeeded) return followed_.reset();
      changed_.wait_for(lock, pauses.next(), [&] { return over.stop_requested(); });
    }
  }

  void detach(std::unique_lock<std::mutex>& lock) {
    const DetachOrder order = std::exchange(detach_order_, std::nullopt).value();
    const auto is_over = [&] { return order.over.stop_requested(); };
    for (Backoff pauses = machine::kRetryBackoff; !is_over(); report_trouble(lock)) {
      lock.unlock();
      const bool succeeded = !options_.detach || options_.detach(order.over).has_value();
      lock.lock();
      if (is_over()) return;
      if (succeeded) return report(Report::detached, order.ended);
      changed_.wait_for(lock, pauses.next(), is_over);
    }
  }

  void serve_term(std::unique_lock<std::mutex>& lock) {
    Report end = Report::demoted;
    for (bool leads = !stops_; leads; leads = std::exchange(continues_, false) && !stops_) {
      const Leadership& term = terms_.emplace_back(Leadership(turn_));
      const std::stop_token over = term_over_.get_token();
      lock.unlock();
      // Start the worker thread first, so that the service is not promoted if no thread can start.
      std::jthread worker;
      std::promise<bool> may_work;
      const auto work_if_promoted =
          [this, &term, may = may_work.get_future().share()](const std::stop_token& stop) {
            if (may.get()) work(term, stop);
          };
      const Result<void> started = try_to_start([&] {
        if (options_.while_leading) worker = std::jthread(work_if_promoted);
      });
      const bool promoted = started && (!options_.on_leader || options_.on_leader(term, over));
      if (promoted || !over.stop_requested()) {
        report(promoted ? Report::promoted : Report::promotion_failed);
      }
      lock.lock();
      promoted_ = promoted;
      if (!started) trouble_ = started.error();
      may_work.set_value(promoted && !stops_);
      wait_for_end_of_term(lock);
      // We keep the leader's key until the report below, so no successor overlaps with our work.
      lock.unlock();
      worker = {};
      lock.lock();
      if (std::exchange(pauses_, false)) end = Report::paused;
    }
    promoted_ = false;
    if (end == Report::demoted && (!terms_.empty() || options_.service_outlives_process))
      demote(lock);
    turn_.reset();
    if (!has_given_up_demotion_) report(end);
  }

  void work(const Leadership& term, const std::stop_token& over) {
    of_this_thread() = this;
    Result<void> done;
    try {
      done = options_.while_leading(term, over);
    } catch (const std::exception& thrown) {
      if (!options_.on_trouble) throw;
      done = Error{Errc::refused, std::string("while_leading has thrown: ") + thrown.what()};
    }
    if (!done && done.error().code != Errc::cancelled) update([&] { trouble_ = done.error(); });
    if (!over.stop_requested()) report(Report::resigned);
  }

  // Normally the event loop asks for the demotion before the lease expires. If that loop is
  // blocked, this thread notices the deadline and ends the term itself.
  void wait_for_end_of_term(std::unique_lock<std::mutex>& lock) {
    const Executor& executor = core_->executor();
    const Duration stop_margin = Timeout(options_.session.ttl).length() / 5;
    const auto is_over = [this] { return stops_ || pauses_ || continues_; };
    while (!is_over()) {
      const Instant due = std::max(turn_->valid_until(), promised_until_) - stop_margin;
      const Duration left = due - executor.now();
      if (left > Duration() || !is_blocked(executor)) {
        changed_.wait_for(lock, std::clamp(left, kClockPoll, Timeout::kLongest), is_over);
        continue;
      }
      report(Report::out_of_time);
      std::stop_source over = term_over_;
      lock.unlock();
      over.request_stop();
      lock.lock();
      stops_ = true;
    }
  }

  // Drops the Leadership handles without resigning, since `core_` deletes the leader's key itself.
  void forget_terms() {
    for (Leadership& term : terms_) term.let_go();
    terms_.clear();
  }

  void demote(std::unique_lock<std::mutex>& lock) {
    // The worker sends no more heartbeats, so extend their deadline to keep our key while demoting.
    for (const Leadership& term : terms_) term.heartbeat(Timeout::kLongest);
    for (Backoff pauses = machine::kRetryBackoff; options_.on_demote;) {
      lock.unlock();
      const bool demoted = options_.on_demote().has_value();
      lock.lock();
      if (demoted) break;
      report(Report::demotion_failed);
      has_given_up_demotion_ =
          changed_.wait_for(lock, pauses.next(), [this] { return finished_.has_value(); });
      if (has_given_up_demotion_) break;
    }
    forget_terms();
  }

  std::shared_ptr<CandidateCore> core_;
  CandidateOptions options_;
  // Only the executor uses these three members.
  std::stop_source over_;
  std::stop_source following_;
  std::stop_source detaching_;
  // The handles passed to on_leader, which the user may keep using until on_demote has returned.
  // Only the callback thread uses this list.
  std::list<Leadership> terms_;
  bool has_given_up_demotion_ = false;  // on_demote was still failing when the candidate closed
  std::atomic<bool> has_left_core_ = false;
  std::mutex closing_;
  std::jthread positions_;  // until run() takes it over
  std::thread thread_;

  mutable std::mutex mutex_;  // guards all members below
  ConditionVariable changed_;
  // The claim on the leadership. Non-null from just before the promotion until the term has ended.
  std::shared_ptr<session::Claim> turn_;
  std::stop_source term_over_;
  std::array<std::stop_source, 3> stop_sources_;  // lets any thread cancel the running callback
  bool promoted_ = false;
  bool stops_ = false;
  bool pauses_ = false;
  bool continues_ = false;  // the service was re-elected while it was still promoted
  Instant promised_until_{};
  bool cleans_up_ = false;
  int unanswered_waits_ = 0;
  std::optional<Leader> leader_;    // the leader that the thread has yet to follow
  std::optional<Leader> followed_;  // the leader for which `follow` has not succeeded yet
  std::stop_token following_token_;
  std::optional<DetachOrder> detach_order_;  // a pending call of the `detach` callback
  std::uint64_t position_serial_ = 0;
  std::optional<Error> trouble_;
  std::optional<Finished> finished_;

  std::optional<std::stop_callback<std::function<void()>>> on_shutdown_;
};

}  // namespace election

Result<Candidate> Candidate::start(Store& store, std::string name, std::string value,
                                   CandidateOptions options) {
  if (!store.executor().runs_here()) return forked_child_error();
  if (name.empty()) return Error{Errc::invalid_argument, "a name must not be empty"};
  if (const Result<void> good = roots::check_unreserved(name); !good) return good.error();
  if (options.follow && options.on_follower) {
    return Error{Errc::invalid_argument, "follow and on_follower exclude each other"};
  }
  if (options.max_lag && (*options.max_lag < 0 || !options.read_position)) {
    return Error{Errc::invalid_argument, "max_lag must not be negative, and needs read_position"};
  }
  if (options.copies != 0 && (options.copies < 2 || options.copies > election::kCopiesMax ||
                              !options.read_position || !options.detach)) {
    return Error{Errc::invalid_argument,
                 "copies must be 0 or from 2 to 50, and needs read_position and detach"};
  }
  if (options.copies != 0 && !options.max_lag) options.max_lag = election::kAnyLag;
  const bool follows = options.follow || options.on_follower;
  const bool has_position = static_cast<bool>(options.read_position);
  const bool remembers = follows || has_position || options.on_leader || options.on_demote ||
                         options.while_leading || options.never_lead ||
                         options.service_outlives_process || !options.failsafe_address.empty();
  const Result<session::SessionConfig> sessions = session::config_of(options.session);
  if (!sessions) return sessions.error();
  election::CandidateConfig config{.name = std::move(name),
                                   .value = std::move(value),
                                   .process = HolderInfo::of_this_process({}),
                                   .rank = has_position ? election::Rank() : options.priority,
                                   .rank_changes = has_position,
                                   .preempts = options.preempt,
                                   .lifetime = election::Lifetime::many_terms,
                                   .on_refusal = election::OnRefusal::retry,
                                   .initial = {.healthy = options.healthy},
                                   .stop_margin = sessions->ttl / 5,
                                   .requeue_delay = session::requeue_delay(sessions->ttl),
                                   .is_remembered = remembers,
                                   .never_leads = options.never_lead,
                                   .max_lag = options.max_lag,
                                   .copies = options.copies,
                                   .ttl = sessions->ttl,
                                   .fingerprint = own_fingerprint()};
  if (remembers)
    config.heir = {.can_detach = !!options.detach, .given = {{config.copies, config.max_lag}}};
  if (options.detach) config.service.follow_mode = election::FollowMode::informed;
  if (follows) config.service.follow_mode = election::FollowMode::hook;
  if (options.service_outlives_process) {
    config.service.cleans_up = config.service.may_pause = true;
    election::recognize_predecessors(
        config, std::make_shared<const election::RunningMark>(
                    std::string(store.key_namespace()) + config.name, config.value));
  }
  Result<std::unique_ptr<election::FailsafeLink>> link = std::unique_ptr<election::FailsafeLink>();
  if (!options.failsafe_address.empty())
    link = election::listen_for_failsafe(options.failsafe_address);
  if (!link) return link.error();
  auto thread = std::make_shared<election::CandidateThread>(
      std::make_shared<election::CandidateCore>(store, std::move(config), *sessions, random_seed(),
                                                *std::move(link)),
      std::move(options));
  if (const Result<void> started = thread->start(); !started) return started.error();
  return Candidate(std::move(thread));
}

Candidate::Candidate(std::shared_ptr<election::CandidateThread> thread)
    : thread_(std::move(thread)) {}

Candidate::Candidate(Candidate&&) noexcept = default;

Candidate& Candidate::operator=(Candidate&& other) noexcept {
  if (this != &other) {
    if (thread_) thread_->close_quietly();
    thread_ = std::move(other.thread_);
  }
  return *this;
}

Candidate::~Candidate() {
  if (thread_) thread_->close_quietly();
}

void Candidate::set_healthy(bool healthy) {
  if (!thread_) return;
  thread_->core().post([healthy](election::CandidateCore& core) { core.set_healthy(healthy); });
}

void Candidate::set_priority(std::int64_t priority) {
  if (!thread_) return;
  thread_->core().post([priority](election::CandidateCore& core) { core.set_rank(priority); });
}

bool Candidate::leads() const {
  return thread_ && thread_->leads();
}

Result<void> Candidate::publish(std::string state) const {
  const std::shared_ptr<session::Claim> turn = thread_ ? thread_->turn() : nullptr;
  if (!turn) return election::no_term_error();
  return election::publish(turn, std::move(state));
}

void Candidate::async_publish(std::string state, AsyncOptions options, Handler<void> done) const {
  CONCLAVE_CHECK(thread_, "async_publish() of a Candidate that was moved from");
  if (const std::shared_ptr<session::Claim> turn = thread_->turn()) {
    return election::async_publish(turn, std::move(state), std::move(options), std::move(done));
  }
  const auto refuse = [](const Handler<void>& finish) { finish(election::no_term_error()); };
  call_with_handler<void>(thread_->core().executor(), {}, Errc::cancelled, refuse, std::move(done));
}

Result<void> Candidate::close() {
  return thread_ ? thread_->close() : Result<void>{};
}

}  // namespace conclave
