#include "conclave/runner/policies/election.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/failover/candidate/candidate_core.h"
#include "conclave/failover/host/running_mark.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/hooks/candidacy.h"
#include "conclave/runner/policies/election_checks.h"
#include "conclave/runner/policies/election_setup.h"
#include "conclave/runner/policies/lock.h"
#include "conclave/runner/supervisor/outer_holds.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/turn/queue_place.h"

namespace conclave::runner {
namespace {

using election::CandidateCore;
using election::Order;
using election::StopReason;

// Outside a term, the main thread wakes this often to send SIGCONT to a stopped guardian.
constexpr std::chrono::milliseconds kIdleInterval(500);
// A hook that delays a failover for this long is logged, because the log would be silent otherwise.
constexpr std::chrono::seconds kLoggedHookTimeMin(2);
// How long a candidate without a guardian waits until its failed demotion is stored.
constexpr std::chrono::seconds kRecordingTimeMax(1);

// Calls that other threads hand to the main thread, which polls fd().
class MainThreadCalls {
 public:
  void post(std::function<void()> call) {
    const std::lock_guard lock(mutex_);
    calls_.push_back(std::move(call));
    ::eventfd_write(event_.get(), 1);
  }
  std::vector<std::function<void()>> take() {
    const std::lock_guard lock(mutex_);
    eventfd_t count = 0;
    ::eventfd_read(event_.get(), &count);
    return std::exchange(calls_, {});
  }
  int fd() const { return event_.get(); }

 private:
  std::mutex mutex_;
  std::vector<std::function<void()>> calls_;
  UniqueFd event_{needed_descriptor(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))};
};

// Connects the candidate's state machine, which decides who leads, to the supervisor or the hook
// guardian, which runs each term.
class ElectionPolicy {
 public:
  ElectionPolicy(Supervisor& supervisor, const ElectionRequest& request, const PrintLeader& print)
      : supervisor_(supervisor), request_(request), print_(print) {}

 protected:
  // Makes a callback for other threads, which calls a method of `target` on the main thread.
  template <class Target, class Method>
  auto on_main_thread(Target* target, Method method) {
    return [target, method, calls = calls_](const auto&... arguments) {
      calls->post([target, method, arguments...] { (target->*method)(arguments...); });
    };
  }
  // Starts the state machine, and fills in `listener.finished` and `listener.remark`. `on_request`
  // has to pass each request of --http to ask_serving().
  Result<void> start(election::CandidateConfig config, election::CandidateListener listener,
                     const election::AskServing& on_request) {
    SessionOptions options = supervisor_.session_options();
    set_deadline(config, options, options_, config.service.has_guardian, BootClock::now());
    const auto sessions = session::config_of(options);
    if (!sessions) return sessions.error();
    // Listen only after forking the guardians, so that none keeps the port open after we exit.
    Result<std::unique_ptr<election::FailsafeLink>> link =
        std::unique_ptr<election::FailsafeLink>();
    if (request_.failsafe_address) link = election::listen_for_failsafe(*request_.failsafe_address);
    if (!link) return link.error();
    const auto mark = std::make_shared<const election::RunningMark>(
        supervisor_.client().options().key_namespace + name_, config.value);
    config.is_absent_here = [mark](std::int64_t pid) { return mark->is_absent(pid); };
    election::recognize_predecessors(config, mark);
    core_ = std::make_shared<CandidateCore>(supervisor_.client(), std::move(config), *sessions,
                                            random_seed(), *std::move(link));
    if (request_.serve_http) http_ = request_.serve_http(on_request);
    if (!http_) return http_.error();
    listener.finished = on_main_thread(this, &ElectionPolicy::on_finished);
    listener.remark = on_main_thread(this, &ElectionPolicy::on_remark);
    core_->post([listener](CandidateCore& core) { core.start(listener); });
    return {};
  }
  // Asks the state machine whether the service leads or follows. It checks the current time, so a
  // process that was suspended gives no stale response. Any thread may call this.
  void ask_serving(const election::TellServing& tell) {
    core_->post([tell](const CandidateCore& core) { tell(core.serving()); });
  }
  static Leader own_key(const election::Order& lead, const session::Claim& turn) {
    return {lead.key, lead.value, lead.fence, turn.session().lease(), lead.fence.revision};
  }
  // Explains a failed release of the leadership, and returns how the process exits.
  Result<Outcome> after_release(const Result<Outcome>& ended, bool is_of_command = true) const {
    const std::optional<Error>& error = finished_.value().error;
    if (!error) return ended;
    if (error->code != Errc::not_held || options_.command.empty()) {
      remark(what_ + " is released only when its lease expires: " + error->message);
      return ended;
    }
    // The leadership was taken away before we could notice, so COMMAND may have run without it.
    if (is_of_command && ended && ended->status == 0 && ended->signal == 0) return *error;
    return ended;
  }
  Error error_of_wait() const {
    return finished_.value().error.value_or(Error{Errc::cancelled, "cancelled"});
  }
  Outcome wait_failed(Error error) const {
    // The command line is valid, so the store's "invalid argument" is not a usage error.
    if (error.code == Errc::invalid_argument) error.code = Errc::refused;
    return supervisor_.wait_failed(
        what_, error, [this] { return obstacle_in_queue(supervisor_.client(), name_, what_); });
  }

  Supervisor& supervisor_;
  const ElectionRequest& request_;
  const PrintLeader& print_;
  const SupervisorOptions& options_ = supervisor_.options();
  const std::string& name_ = request_.candidate.name;
  const std::string what_ = "the leadership " + name_text(name_);
  std::shared_ptr<MainThreadCalls> calls_ = std::make_shared<MainThreadCalls>();
  std::shared_ptr<election::CandidateCore> core_;
  std::optional<election::Finished> finished_;

 private:
  void on_finished(const election::Finished& finished) { finished_ = finished; }
  void on_remark(const std::string& text) { supervisor_.tell(printable(text)); }

  Result<std::shared_ptr<void>> http_ = std::shared_ptr<void>();
};

// Without hooks, the supervisor treats the leadership like a lock, so that COMMAND has the terminal
// and gets the signals. The candidate then leads for one term at most.
class SingleTermPolicy final : public ElectionPolicy {
 public:
  using ElectionPolicy::ElectionPolicy;

  Result<Outcome> run(const election::CandidateConfig& config) {
    const auto started =
        start(config, listener(), std::bind_front(&SingleTermPolicy::ask_serving, this));
    if (!started) return started.error();
    for (;;) {
      while (const auto signal = supervisor_.next_signal()) {
        if (signal_ != 0 || !asks_for_end(*signal)) continue;
        signal_ = *signal;
        core_->post(&CandidateCore::quit);
      }
      for (const auto& call : calls_->take()) call();
      if (finished_) return outcome();
      if (signal_ == 0 && !key_.empty() && BootClock::now() >= show_place_at_) check_place();
      supervisor_.sleep(extend_interval_for(options_.ttl), {calls_->fd()});
    }
  }

 private:
  election::CandidateListener listener() {
    const auto order = [this, lead = on_main_thread(this, &SingleTermPolicy::on_elected)](
                           const Order& given, const std::shared_ptr<session::Claim>& turn) {
      if (given.kind == Order::Kind::lead) lead(given, turn);
      if (given.kind != Order::Kind::stop) return;
      if (given.reason == StopReason::lost) lost_.request_stop();
      if (given.reason == StopReason::hand_over) asked_back_.request_stop();
      if (given.reason == StopReason::out_of_time) out_of_time_.request_stop();
    };
    return {.order = order,
            .waiting = on_main_thread(this, &SingleTermPolicy::on_waiting),
            .trouble = on_main_thread(this, &SingleTermPolicy::on_trouble)};
  }
  // `key` is our key in the queue, or empty if nobody is ahead of it any more.
  void on_waiting(const std::string& key) {
    fault_.reset();
    supervisor_.tell(wait_.on_session(BootClock::now()).notice);
    key_ = key;
    show_place_at_ = {};
  }
  // The state machine retries after every failure, so `wait_` decides when to give up instead.
  void on_trouble(const Error& error) {
    const bool is_unreachable = error.code == Errc::unavailable;
    const bool is_refused_login =
        error.reason == ErrorReason::login_refused || error.reason == ErrorReason::login_required;
    // After other errors the candidate stays in the queue, and only lacks its status key.
    const bool is_out_of_queue = is_unreachable || is_refused_login ||
                                 error.code == Errc::session_lost || machine::is_store_full(error);
    if (!is_out_of_queue || term_outcome_) return;
    key_.clear();
    const WaitMachine::Step step = is_unreachable ? wait_.on_no_session(BootClock::now(), error)
                                                  : wait_.on_no_turn(BootClock::now(), error);
    supervisor_.tell(step.notice);
    fault_ = step.error;
    if (!step.pause) core_->post(&CandidateCore::quit);
  }
  void on_elected(const Order& order, const std::shared_ptr<session::Claim>& turn) {
    on_waiting({});
    if (signal_ == 0) term_outcome_ = hold_term(order, turn);
    core_->post(&CandidateCore::resign);
  }

  // Shows our place in the queue. It may block for a read from the store.
  void check_place() {
    const bool may_be_nested = !options_.timeout && has_outer_holds();
    if (!queue_options_.on_wait && !may_be_nested) return;
    place_ = session::read_place(supervisor_.client(), name_, key_, place_.status.position)
                 .value_or(session::QueuePlace{});
    const std::optional<Contender>& leader = place_.status.holder;
    if (may_be_nested && leader && is_outer_hold(leader->key)) {
      is_nested_ = true;
      key_.clear();
      return core_->post(&CandidateCore::quit);
    }
    if (queue_options_.on_wait && place_.status.position > 1) queue_options_.on_wait(place_.status);
    show_place_at_ = BootClock::now() + std::max<Duration>(queue_options_.status_interval,
                                                           session::status_lifetime(place_.keys));
  }

  // Blocks until the term is over.
  Result<Outcome> hold_term(const Order& order, const std::shared_ptr<session::Claim>& turn) {
    core_->post([](CandidateCore& core) { core.on_report(election::Report::promoted); });
    HeldTurn held{
        .what = what_,
        // Once the state machine has ended the term, a late renewal must not save COMMAND.
        .valid_until =
            [&, last = Instant{}]() mutable {
              if (!out_of_time_.stop_requested()) last = turn->valid_until();
              return last;
            },
        .lost = lost_.get_token(),
        .asked_back = asked_back_.get_token(),
        .environment = fence_variables(order.key, order.fence, "CONCLAVE_ELECTION_NAME", name_)};
    pass_on_holds(options_, {order.key}, held.environment);
    if (options_.command.empty()) {
      const int status = print_(supervisor_.client(), own_key(order, *turn));
      const Result<void> kept = status == 0 ? supervisor_.hold_until_signal(held) : Result<void>();
      is_cut_off_ = !kept;
      if (!kept) return kept.error();
      return Outcome{.status = status};
    }
    const CommandEnd end = supervisor_.run_command(held);
    is_cut_off_ = is_cut_off(end);
    Outcome outcome = supervisor_.outcome_of(end, held);
    if (is_cut_off_ && turn->lost().stop_requested()) {
      const Result<void> reason = session::release(turn, std::chrono::seconds(1));
      if (!reason) remark(reason.error().message);
    }
    return outcome;
  }

  Result<Outcome> outcome() const {
    if (term_outcome_) return is_cut_off_ ? *term_outcome_ : after_release(*term_outcome_);
    if (signal_ != 0) return Outcome{.signal = signal_};
    if (is_nested_) return wait_failed(outer_hold_error(what_));
    const Error error = error_of_wait();
    return wait_failed(machine::is_transient(error.code) ? fault_.value_or(error) : error);
  }

  WaitMachine wait_{what_, options_.ttl, BootClock::now(), options_.timeout};
  AcquireOptions queue_options_ = supervisor_.wait_options(wait_, {}).queue_options(name_);
  std::optional<Error> fault_;  // what keeps the candidate out of the queue
  std::string key_;             // empty: the candidate is not waiting in the queue
  session::QueuePlace place_;
  Instant show_place_at_{};
  bool is_nested_ = false;  // this process runs under the leader's COMMAND
  int signal_ = 0;          // the first signal that has asked this process to exit
  // The client's thread requests these stops, because hold_term() blocks the main thread.
  std::stop_source lost_;
  std::stop_source asked_back_;
  std::stop_source out_of_time_;
  std::optional<Result<Outcome>> term_outcome_;
  bool is_cut_off_ = false;  // the term has ended by an outage or a loss
};

// Passes on what the checks and the hooks find out about the service, and logs each change.
class ServiceReporter {
 public:
  ServiceReporter(const ElectionRequest& request, const std::shared_ptr<CandidateCore>& core,
                  const std::vector<ServiceWatch>& watches)
      : request_(request), core_(core), watches_(watches), keeper_(request.check.pace.fall) {}

  const election::ServiceNotes& notes() const { return notes_; }
  // Gives `input` to the NoteKeeper.
  template <class Input, class... Arguments>
  void note(Input input, const Arguments&... arguments) {
    (keeper_.*input)(arguments...);
    const election::ServiceNotes before = std::exchange(notes_, keeper_.notes());
    notes_.can_set_copies = !request_.hooks.set_copies.empty();
    if (notes_ == before) return;
    if (core_) core_->post([notes = notes_](CandidateCore& core) { core.set_notes(notes); });
    for (const std::string& text : notes_.warnings) {
      if (!std::ranges::contains(before.warnings, text)) remark("warning: " + text);
    }
    if (notes_.cannot_reach_leader && !before.cannot_reach_leader) {
      remark("warning: the service cannot reach its leader");
    }
  }
  void on_peers(const std::vector<std::string>& values) {
    if (std::exchange(peers_, values) == values) return;
    for (const ServiceWatch& watch : watches_) {
      if (watch.monitor) watch.monitor->set_peers(values);
    }
  }
  void on_rank(std::uint64_t serial, const Result<std::int64_t>& number, const HookReport& report) {
    const election::Rank rank = number ? election::Rank(*number) : election::Rank();
    const election::Provenance provenance{report.history, report.is_own_history,
                                          report.former_histories, report.replay_lag};
    core_->post([=](CandidateCore& core) { core.set_rank(rank, serial, provenance); });
    if (std::exchange(has_rank_, rank.has_value()) && !number) {
      remark("--priority-from " + number.error().message +
             (request_.candidate.max_lag ? "; not campaigning" : "; ranking last"));
    }
  }

 private:
  const ElectionRequest& request_;
  const std::shared_ptr<CandidateCore>& core_;  // null until the candidate has started
  const std::vector<ServiceWatch>& watches_;
  NoteKeeper keeper_;
  election::ServiceNotes notes_;    // the notes last passed to `core_`
  std::vector<std::string> peers_;  // the peers last passed to the monitors
  bool has_rank_ = true;            // the last run of --priority-from has printed a number
};

// A candidate whose hooks and COMMAND run in the hook guardian.
class HookPolicy final : public ElectionPolicy, CandidacyPort {
 public:
  HookPolicy(Supervisor& supervisor, const ElectionRequest& request, const PrintLeader& print,
             CandidateProcesses& processes)
      : ElectionPolicy(supervisor, request, print), processes_(processes) {}

  Result<Outcome> run(election::CandidateConfig config) {
    if (!request_.hooks.on_demote.empty()) {
      const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
        config.initial.inherits_demotion =
            take_over_demotion(request_.hooks.identity, needed_descriptor(StopEvent(stop).fd()));
      });
      if (config.initial.inherits_demotion) candidacy_.inherit_demotion();
      if (signal != 0) return Outcome{.signal = signal};
    }
    reporter_.note(&NoteKeeper::on_flaws, flaws_of(request_));
    config.initial.notes = reporter_.notes();
    const auto started = start(config, listener(), on_main_thread(this, &HookPolicy::on_request));
    if (!started) return started.error();
    checks_.emplace(
        request_, processes_,
        ElectionChecks::Listener{.on_check = on_main_thread(this, &HookPolicy::on_check),
                                 .on_rank = on_main_thread(&reporter_, &ServiceReporter::on_rank),
                                 .on_flaws = on_main_thread(this, &HookPolicy::on_flaws)});
    for (;;) {
      while (const auto signal = supervisor_.next_signal()) candidacy_.on_signal(*signal);
      for (const auto& call : calls_->take()) call();
      if (finished_) return outcome(*finished_);
      attend_hooks();
      update_checks();
      supervisor_.sleep(turn_ ? extend_interval_for(options_.ttl) : Duration(kIdleInterval),
                        {calls_->fd(), hooks().fd()});
    }
  }

 private:
  GuardedHooks& hooks() { return processes_.hooks.value(); }
  bool order_hooks(Order order) override {
    if (order.kind == Order::Kind::lead) order.valid_until = term_deadline();
    if (order.kind == Order::Kind::lead || order.kind == Order::Kind::detach)
      ordered_at_ = BootClock::now();
    const bool is_sent = hooks().order(order, variables(order));
    if (order.kind == Order::Kind::prepare)
      tell("preparing the hand-over to " + name_text(order.value));
    if (order.kind == Order::Kind::set_copies) {
      tell(formatted("setting the number of copies of each write to {}", order.copies));
    }
    if (order.kind == Order::Kind::detach) followed_ = order.fence;
    if (order.kind == Order::Kind::follow) {
      followed_ = order.fence;
      tell((is_sent ? "following " : "cannot follow ") + name_text(order.value));
    }
    return is_sent;
  }
  void pass_signal(int signal) override { hooks().pass_signal(signal); }
  bool replace_guardian() override {
    if (!processes_.spare) return false;
    processes_.hooks = std::exchange(processes_.spare, std::nullopt);
    return true;
  }
  void report(election::Report what) override {
    core_->post(
        [what, followed = followed_](CandidateCore& core) { core.on_report(what, followed); });
  }
  void quit() override { core_->post(&CandidateCore::quit); }
  void tell(const std::string& text) override { supervisor_.tell(text); }
  void warn(const std::string& text) override { remark(text); }

  election::CandidateListener listener() {
    return {.order = on_main_thread(this, &HookPolicy::on_order),
            .waiting = on_main_thread(this, &HookPolicy::on_waiting),
            .trouble = on_main_thread(this, &HookPolicy::on_trouble),
            .read_position = on_main_thread(this, &HookPolicy::on_read_position),
            .deadline_extended = on_main_thread(this, &HookPolicy::on_deadline_extended)};
  }
  // The guardian may have begun a demotion on its own, so pass on its reports before responding.
  void on_request(const election::TellServing& respond) {
    attend_hooks();
    // If no role is expected, as in a pause, the check may pass for any role or a stopped service.
    const bool has_role = candidacy_.health().expectation().role != std::string_view("none");
    if (has_role || acts_as_.empty()) return ask_serving(respond);
    ask_serving([respond, acts_as = acts_as_](election::Serving serving) {
      serving.is_healthy &= acts_as != "none";
      serving.leads &= acts_as == "leader";
      serving.follows &= acts_as == "follower";
      respond(serving);
    });
  }
  void on_waiting(const std::string& /*key*/) {
    if (!std::exchange(told_waiting_, true)) tell("waiting for " + what_);
  }
  void on_trouble(const Error& error) {
    // These errors end the candidacy, and are reported at the exit.
    if (error.code == Errc::timed_out || error.code == Errc::would_block) return;
    tell(printable(error.message) + "; trying again");
  }
  void on_read_position(std::uint64_t serial) { update_checks().read_rank_now(serial); }
  void on_deadline_extended(Instant until) { promised_until_ = until; }
  // In failsafe mode, the peers' promises can extend the term beyond the session's validity.
  Instant term_deadline() const { return std::max(turn_->valid_until(), promised_until_); }
  void on_order(const Order& order, const std::shared_ptr<session::Claim>& turn) {
    if (order.kind == Order::Kind::lead) {
      turn_ = turn;
      leader_ = own_key(order, *turn);
      told_waiting_ = false;
    }
    candidacy_.on_order(order);
  }

  void attend_hooks() {
    if (turn_) hooks().extend(term_deadline());
    while (const auto next = hooks().next()) {
      if (const auto* end = std::get_if<GuardedHooks::HookEnd>(&*next)) {
        reporter_.note(&NoteKeeper::on_hook_end, end->job, end->report);
      }
      const auto* const message = std::get_if<GuardedHooks::Message>(&*next);
      if (message == nullptr) continue;
      candidacy_.on_report(message->report, message->command);
      after_hook(message->report);
      if (message->report == election::Report::demoted ||
          message->report == election::Report::paused)
        turn_.reset();
      if (message->report != election::Report::promoted || !options_.command.empty()) continue;
      // Print on another thread, because this thread must forward lease renewals even if the store
      // is slow or nobody reads stdout.
      const auto print = [this, leader = leader_] {
        pollfd output{STDOUT_FILENO, POLLOUT, 0};
        if (::poll(&output, 1, 0) != 0) print_(supervisor_.client(), leader);
      };
      static_cast<void>(try_to_start([&] { printer_ = std::jthread(print); }));
    }
    if (hooks().is_gone() && !candidacy_.on_guardian_killed()) exit_undemoted();
  }

  // No guardian is left to demote the service. Exit without revoking the lease, and store the
  // failed demotion, which blocks the other candidates until our next process has demoted the
  // service.
  [[noreturn]] void exit_undemoted() {
    report(election::Report::demotion_failed);
    core_->post([](CandidateCore& core) {
      const auto exit_if_stored = [&core] {
        if (core.is_status_stored()) std::_Exit(EXIT_FAILURE);
        return false;
      };
      core.add_wait({.attempt = exit_if_stored, .fail = [](const Error&) {}});
    });
    std::this_thread::sleep_for(kRecordingTimeMax);
    std::_Exit(EXIT_FAILURE);
  }

  void after_hook(election::Report report) {
    using enum election::Report;
    if (report == promoted || report == followed || report == copies_set)
      update_checks().check_now();
    const auto taken =
        std::chrono::floor<std::chrono::milliseconds>(BootClock::now() - ordered_at_);
    if ((report != promoted && report != detached) || taken < kLoggedHookTimeMin) return;
    tell((report == promoted ? "the promotion has taken " : "detaching has taken ") +
         go_duration(taken));
  }

  // Returns the environment for the hooks and the COMMAND that `order` starts.
  Variables variables(const Order& order) const {
    if (order.kind == Order::Kind::prepare || order.kind == Order::Kind::set_copies) {
      Variables all = variables({.kind = Order::Kind::lead,
                                 .key = leader_.key,
                                 .value = leader_.value,
                                 .fence = leader_.fence});
      if (order.kind == Order::Kind::prepare) {
        all.emplace_back("CONCLAVE_SUCCESSOR", order.value);
      } else {
        all.emplace_back("CONCLAVE_WANTED_COPIES", std::to_string(order.copies));
      }
      return all;
    }
    // The history stores a term's fence but not its key, so test the fence.
    if (order.fence == Fence{} || order.kind == Order::Kind::detach)
      return request_.with_hook_variables({});
    Variables all = fence_variables(order.key, order.fence, "CONCLAVE_ELECTION_NAME", name_);
    if (order.kind == Order::Kind::follow) {
      std::erase_if(all, [](const auto& each) { return each.first.starts_with("ETCD_LOCK_"); });
    }
    all.emplace_back("CONCLAVE_LEADER", order.value);
    return request_.with_hook_variables(std::move(all));
  }

  // Tells the checks which role they should expect.
  ElectionChecks& update_checks() {
    checks_.value().expect(candidacy_.health().expectation());
    return checks_.value();
  }
  void on_check(std::uint64_t serial, const HookReport& report) {
    acts_as_ = report.acts_as;
    const bool counts_crash = candidacy_.health().counts_crash_at_once(
        {.is_fall_given = request_.is_fall_given,
         .wanted_copies = *request_.copies,
         .reported_copies = report.copies != 0 ? report.copies : reporter_.notes().copies});
    const std::optional<bool> is_healthy = candidacy_.health().on_check(
        BootClock::now(), serial, report.error.empty(), report.has_crashed && counts_crash);
    reporter_.note(&NoteKeeper::on_check, report, candidacy_.health().is_healthy());
    if (!is_healthy) return;
    core_->post([is_healthy = *is_healthy](CandidateCore& core) { core.set_healthy(is_healthy); });
    tell(*is_healthy ? "healthy" : "not healthy: " + report.error);
  }
  void on_flaws(const HookFlaws& flaws) {
    reporter_.note(&NoteKeeper::on_flaws, flaws);
    // Updating the peers every few seconds is enough, as monitors test their peers once a minute.
    core_->post([value = request_.candidate.value,
                 pass_on = on_main_thread(&reporter_, &ServiceReporter::on_peers)](
                    const CandidateCore& core) {
      if (core.snapshot() != nullptr) pass_on(election::possible_leaders(*core.snapshot(), value));
    });
  }

  Result<Outcome> outcome(const election::Finished& finished) {
    using Kind = CandidacyEnd::Kind;
    if (finished.lacks_flag) return Error{Errc::invalid_argument, finished.error.value().message};
    const CandidacyEnd end = candidacy_.finish(finished.last_term);
    if (end.kind == Kind::of_command)
      return after_release(supervisor_.outcome_of(candidacy_.command_end()));
    if (end.kind == Kind::gave_up && options_.quiet) {
      remark(formatted("gave up {}: {}", what_, stop_reason_text(finished.last_term.value())));
    }
    if (finished.last_term) return after_release(end.outcome, /*is_of_command=*/false);
    if (end.kind != Kind::wait_failed) return end.outcome;
    if (error_of_wait().code == Errc::permission_denied) return error_of_wait();
    return wait_failed(error_of_wait());
  }

  CandidateProcesses& processes_;
  Candidacy candidacy_{*this,
                       {.what = what_,
                        .stays = request_.candidate.stays(),
                        .has_command = !options_.command.empty(),
                        .has_demote_hook = !request_.hooks.on_demote.empty(),
                        .rise = request_.check.pace.rise,
                        .fall = request_.check.pace.fall}};
  ServiceReporter reporter_{request_, core_, processes_.watches};
  std::string acts_as_;  // from the latest round of checks
  bool told_waiting_ = false;
  std::shared_ptr<session::Claim> turn_;  // from the order to lead until the demotion
  Leader leader_;                         // this candidate in its latest term
  Fence followed_;                        // the fence in the latest order to follow or to detach
  Instant ordered_at_{};                  // the time of the latest order to lead or to detach
  Instant promised_until_{};
  std::optional<ElectionChecks> checks_;
  std::jthread printer_;
};

}  // namespace

Result<Outcome> run_candidate(const SupervisorOptions& options, const ElectionRequest& request,
                              const PrintLeader& print) {
  const Result<election::CandidateConfig> config = candidate_config(options, request);
  if (!config) return config.error();
  Result<CandidateProcesses> processes = fork_for_candidate(options, request);
  if (!processes) return processes.error();
  Supervisor supervisor(options);
  // The hook guardian runs COMMAND between promotion and demotion.
  if (const Result<void> forked = processes->hooks ? Result<void>() : supervisor.fork_guardian();
      !forked) {
    return forked.error();
  }
  return supervisor.run([&](Supervisor&) {
    return processes->hooks ? HookPolicy(supervisor, request, print, *processes).run(*config)
                            : SingleTermPolicy(supervisor, request, print).run(*config);
  });
}

Result<LeaderChange> next_unless_promoted(Client& client, Observer& observer,
                                          const std::string& name, std::int64_t revision) {
  std::stop_source announced;
  const auto await_announcement = [&](const std::stop_token& stop) {
    Watcher watcher =
        client.watch({.key = election::Keys(name).ready, .start_revision = revision + 1});
    Result<WatchNotice> notice = watcher.next(stop);
    if (notice && notice->kind == WatchNotice::Kind::created) notice = watcher.next(stop);
    if (!notice) sleep_for(std::chrono::seconds(1), stop);
    announced.request_stop();
  };
  std::jthread waiter;
  const Result<void> started = try_to_start([&] { waiter = std::jthread(await_announcement); });
  return started ? observer.next(announced.get_token()) : started.error();
}

}  // namespace conclave::runner
