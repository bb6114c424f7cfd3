// `conclave elect` with hooks, checks or --stay: carries messages between the candidate's machine
// (recipes/election/standing) and the hook guardian (runner/hooks), which make the decisions.

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "conclave/cli/election/candidacy_flags.h"
#include "conclave/cli/election/election_operator.h"
#include "conclave/cli/election/priority_source.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/registry/check_flags.h"
#include "conclave/cli/turns/holding.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/turns/turn_wait.h"
#include "conclave/election/standing/candidate_core.h"
#include "conclave/registry/entries.h"
#include "conclave/runner/hooks/candidacy_end.h"

namespace conclave::cli {
namespace {

// Calls that other threads hand to the main one.
class CandidacyInbox {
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
  UniqueFd event_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
};

// What is forked before the first thread starts.
struct CandidacyProcesses {
  std::optional<HealthCheck> check;
  std::optional<PrioritySource> priority;
  std::optional<runner::GuardedHooks> spare;  // demotes if the other is killed
  runner::GuardedHooks hooks;
};

const char* stop_reason_text(election::StopReason reason) {
  switch (reason) {
    case election::StopReason::hand_over:
      return "a hand-over was asked for";
    case election::StopReason::quit:
      return "the candidate ends";
    case election::StopReason::ill:
      return "the check fails";
    case election::StopReason::promotion_failed:
      return "--on-leader has failed";
    case election::StopReason::out_of_time:
      return "the lease was not renewed in time";
    case election::StopReason::lost:
      break;
  }
  return "the leadership is lost";
}

runner::GuardedHooks::Environment hook_variables(const Arguments& arguments,
                                                 const election::Order& order) {
  runner::GuardedHooks::Environment environment = {
      {"CONCLAVE_ELECTION_NAME", arguments.operands.at(0)},
      {"CONCLAVE_VALUE", arguments.operands.at(1)}};
  if (order.key.empty()) return environment;
  const std::string fence = std::to_string(order.fence.revision);
  environment.emplace_back("CONCLAVE_FENCE", fence);
  environment.emplace_back("CONCLAVE_LEADER", order.value);
  if (order.kind != election::Order::Kind::lead) return environment;
  environment.emplace_back("ETCD_LOCK_KEY", order.key);
  environment.emplace_back("ETCD_LOCK_REV", fence);
  return environment;
}

class Candidacy {
 public:
  Candidacy(const Arguments& arguments, CandidacyProcesses& processes, Client& client,
            Printer& printer)
      : arguments_(arguments),
        processes_(processes),
        client_(client),
        printer_(printer),
        name_(arguments.operands.at(0)),
        what_("the leadership " + name_text(name_)) {}

  Outcome run(election::CandidateConfig config, const session::SessionConfig& sessions,
              const Signals& signals) {
    if (config.inherits_demotion) {
      tell("an earlier process has left a demotion undone; standing once it has succeeded");
      owes_demotion_ = true;
      processes_.hooks.adopt_demotion(hook_variables(arguments_, {}));
    }
    core_ = std::make_shared<election::CandidateCore>(client_, std::move(config), sessions,
                                                      election::draw_candidate_seed());
    post([listener = listener()](auto& core) { core.start(listener); });
    const HealthCheck ranking({.fall = 1, .interval = arguments_.duration("check-interval")},
                              [this](const std::stop_token& stop) { return read_rank(stop); });
    const std::jthread checks = start_checks();
    const std::jthread ranks = start_ranking(ranking);
    const auto look_every = std::clamp<std::chrono::milliseconds>(
        std::chrono::duration_cast<std::chrono::milliseconds>(sessions.ttl / 50),
        std::chrono::milliseconds(20), std::chrono::milliseconds(200));
    for (;;) {
      for (const auto& call : inbox_->take()) call();
      if (finished_) return outcome(*finished_);
      if (turn_) processes_.hooks.extend(turn_->valid_until());
      while (const auto news = processes_.hooks.next()) on_news(*news);
      if (processes_.hooks.is_gone()) on_guardian_killed();
      while (const auto signal = signals.next()) on_signal(*signal);
      pollfd sources[3] = {
          {inbox_->fd(), POLLIN, 0}, {processes_.hooks.fd(), POLLIN, 0}, {signals.fd(), POLLIN, 0}};
      ::poll(sources, 3, static_cast<int>(look_every.count()));
    }
  }

 private:
  void post(std::function<void(election::CandidateCore&)> call) const {
    core_->executor().post([core = core_, call = std::move(call)] { call(*core); });
  }

  void tell(const std::string& text) const {
    if (!arguments_.is_set("quiet")) remark(text);
  }

  election::CandidateListener listener() {
    election::CandidateListener listener;
    listener.order = [this, inbox = inbox_](const election::Order& order,
                                            const std::shared_ptr<session::Claim>& turn) {
      inbox->post([this, order, turn] { on_order(order, turn); });
    };
    listener.waiting = [this, inbox = inbox_](const std::string&) {
      inbox->post([this] {
        if (!std::exchange(told_waiting_, true)) tell("waiting for " + what_);
      });
    };
    listener.trouble = [this, inbox = inbox_](const Error& error) {
      // These end the candidacy, and are told then.
      if (error.code == Errc::timed_out || error.code == Errc::would_block) return;
      inbox->post(
          [this, error] { tell(printable(with_rights(error).message) + "; trying again"); });
    };
    listener.finished = [this, inbox = inbox_](const election::Finished& finished) {
      inbox->post([this, finished] { finished_ = finished; });
    };
    return listener;
  }

  std::jthread start_checks() {
    if (!processes_.check) return {};
    return processes_.check->start([this](HealthCount::State state, const std::string& failure) {
      inbox_->post([this, state, failure] {
        const bool is_healthy = state == HealthCount::State::healthy;
        post([is_healthy](auto& core) { core.set_healthy(is_healthy); });
        tell(is_healthy ? "healthy" : "not healthy: " + failure);
      });
    });
  }

  std::jthread start_ranking(const HealthCheck& ranking) {
    if (!processes_.priority) return {};
    return ranking.start([this](HealthCount::State, const std::string& failure) {
      if (failure.empty()) return;
      inbox_->post([this, failure] { remark("--priority-from " + failure + "; ranking last"); });
    });
  }

  // On the thread of the ranking.
  Result<void> read_rank(const std::stop_token& stop) {
    const Result<std::int64_t> number = processes_.priority.value().read(stop);
    const election::Rank rank = number ? election::Rank(*number) : election::Rank();
    post([rank](auto& core) { core.set_rank(rank); });
    if (!number) return number.error();
    return {};
  }

  void on_order(const election::Order& order, const std::shared_ptr<session::Claim>& turn) {
    using Kind = election::Order::Kind;
    if (order.kind == Kind::lead) {
      turn_ = turn;
      term_ = order;
      owes_demotion_ = true;
      told_waiting_ = told_stop_ = false;
    }
    const bool is_sent = processes_.hooks.order(order, turn ? turn->valid_until() : Instant{},
                                                hook_variables(arguments_, order));
    if (order.kind == Kind::stop && !has_work_ended_ && !std::exchange(told_stop_, true)) {
      tell("giving up " + what_ + ": " + stop_reason_text(order.reason));
    }
    if (order.kind == Kind::follow) {
      tell((is_sent ? "following " : "cannot follow ") + name_text(order.value));
    }
    if (order.kind == Kind::lead && !is_sent) {
      remark("the hook guardian cannot be told to lead");
      has_failed_ = true;
      post([](auto& core) { core.quit(); });
      on_news({election::Report::demoted, {}});
    }
  }

  void on_news(const runner::GuardedHooks::News& news) {
    using election::Report;
    post([report = news.report](auto& core) { core.on_report(report); });
    command_end_ = news.command;
    if (news.report == Report::promoted) print_term();
    if (news.report == Report::work_ended) has_work_ended_ = true;
    if (news.report == Report::demotion_failed) {
      remark("the demotion is repeated until it succeeds; not standing meanwhile");
    }
    if (news.report != Report::demoted) return;
    turn_.reset();
    owes_demotion_ = false;
  }

  // Waits neither for the store nor for a reader, since this thread has renewals to pass on.
  void print_term() const {
    pollfd output{STDOUT_FILENO, POLLOUT, 0};
    if (!arguments_.command.empty() || !turn_ || ::poll(&output, 1, 0) == 0) return;
    etcdserverpb::RangeResponse reply;
    reply.mutable_header()->set_revision(term_.fence.revision);
    auto* kv = reply.add_kvs();
    kv->set_key(term_.key);
    kv->set_value(term_.value);
    kv->set_create_revision(term_.fence.revision);
    kv->set_mod_revision(term_.fence.revision);
    kv->set_version(1);
    kv->set_lease(turn_->session().lease());
    reply.set_count(1);
    // A master goes on although nobody reads this.
    static_cast<void>(print(printer_.get(reply)));
  }

  void on_signal(int signal) {
    if (signal == SIGCONT) return;
    if (!asks_for_end(signal) || signal_ != 0) return processes_.hooks.pass_signal(signal);
    signal_ = signal;
    post([](auto& core) { core.quit(); });
  }

  void on_guardian_killed() {
    if (is_unguarded_) return;
    if (!std::exchange(has_failed_, true)) remark("the hook guardian was killed; ending");
    post([](auto& core) { core.quit(); });
    if (processes_.spare) {
      processes_.hooks = std::exchange(processes_.spare, std::nullopt).value();
      if (owes_demotion_) processes_.hooks.adopt_demotion(hook_variables(arguments_, term_));
      return;
    }
    is_unguarded_ = true;
    post([](auto& core) { core.on_report(election::Report::demotion_failed); });
  }

  Error with_rights(Error error) const {
    error = with_election_rights(name_, std::move(error));
    if (error.reason != ErrorReason::missing_right || !arguments_.has("register")) return error;
    const std::string service = arguments_.text("register");
    error.message += ", and for --register the same on '" + registry::service_prefix(service) +
                     "' and '" + registry::service_prefix(service + "-replica") + "'";
    return error;
  }

  Outcome outcome(const election::Finished& finished) const {
    using Kind = runner::CandidacyEnd::Kind;
    const runner::CandidacyEnd end =
        runner::end_of({.last_term = finished.last_term,
                        .owes_demotion = owes_demotion_ && arguments_.has("on-demote"),
                        .guardian_failed = has_failed_,
                        .stays = arguments_.is_set("stay"),
                        .has_command = !arguments_.command.empty(),
                        .command_started = command_end_.started,
                        .command_ended_itself = has_work_ended_,
                        .signal = signal_});
    if (end.kind == Kind::wait_failed) {
      const Error error = of_store(finished.error.value_or(Error{Errc::cancelled, "cancelled"}));
      if (error.code == Errc::permission_denied) return {.status = fail(with_rights(error))};
      return {.status = wait_failed(arguments_, what_, error,
                                    [&] { return obstacle_in_queue(client_, name_, what_); })};
    }
    if (finished.last_term && finished.error) {
      remark(what_ + " ends with its lease only: " + finished.error->message);
    }
    if (end.kind == Kind::of_command) {
      Holding holding;
      holding.what = what_;
      return outcome_of(command_end_, holding, arguments_.command.front());
    }
    if (end.kind == Kind::undemoted) {
      remark(is_unguarded_ ? "--on-demote has not run: the service may still act as the leader"
                           : "--on-demote has not succeeded; hook-guardian goes on repeating it");
    }
    if (end.kind == Kind::gave_up && arguments_.is_set("quiet")) {
      remark("gave up " + what_ + ": " + stop_reason_text(finished.last_term.value()));
    }
    return end.outcome;
  }

  const Arguments& arguments_;
  CandidacyProcesses& processes_;
  Client& client_;
  Printer& printer_;
  std::string name_;
  std::string what_;
  std::shared_ptr<CandidacyInbox> inbox_ = std::make_shared<CandidacyInbox>();
  std::shared_ptr<election::CandidateCore> core_;

  std::shared_ptr<session::Claim> turn_;  // from the order to lead until the demotion
  election::Order term_;
  bool owes_demotion_ = false;
  bool told_waiting_ = false;
  bool told_stop_ = false;

  CommandEnd command_end_;
  bool has_work_ended_ = false;
  bool has_failed_ = false;
  bool is_unguarded_ = false;
  int signal_ = 0;
  std::optional<election::Finished> finished_;
};

Result<CandidacyProcesses> fork_for_candidacy(const Invocation& invocation,
                                              const runner::HookSetting& setting) {
  // First: if the guardian of a check or of --priority-from is killed, all younger ones are, too.
  std::optional<runner::GuardedHooks> spare;
  if (!setting.on_demote.empty()) {
    auto second = runner::GuardedHooks::prepare(setting, invocation.command_line);
    if (!second) return second.error();
    spare.emplace(*std::move(second));
  }
  auto check = prepare_health_check(invocation);
  if (!check) return check.error();
  std::optional<PrioritySource> priority;
  if (invocation.arguments.has("priority-from")) {
    auto source = PrioritySource::prepare(invocation);
    if (!source) return source.error();
    priority.emplace(*std::move(source));
  }
  auto hooks = runner::GuardedHooks::prepare(setting, invocation.command_line);
  if (!hooks) return hooks.error();
  return CandidacyProcesses{*std::move(check), std::move(priority), std::move(spare),
                            *std::move(hooks)};
}

}  // namespace

int run_candidacy(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  if (const auto status = conflict_status_of(arguments); !status) return fail(status.error());
  const auto setting = hook_setting_of(arguments);
  if (!setting) return fail(setting.error());
  auto config = candidate_config_of(arguments, setting->rules.ttl);
  if (!config) return fail(config.error());
  const auto sessions = session::config_of(
      session_options(ttl_of(arguments).value(), arguments.duration("command-timeout")));
  if (!sessions) return fail(sessions.error());
  auto processes = fork_for_candidacy(invocation, *setting);
  if (!processes) return fail(processes.error());
  // This may ask for a password. Signals are blocked only afterwards, so that ^C ends the question.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(!arguments.command.empty());
  ignore_broken_pipes();
  // In a scope of its own: the client is closed before a signal ends this process.
  const Outcome outcome = [&]() -> Outcome {
    auto client = Client::connect(std::move(*options));
    if (!client) return {.status = fail(client.error())};
    StopOnSignal waiting(signals);
    config->inherits_demotion =
        !setting->on_demote.empty() &&
        runner::take_over_demotion(setting->identity, StopEvent(waiting.token()).fd());
    if (const auto signal = waiting.finish()) {
      if (config->inherits_demotion) processes->hooks.adopt_demotion(hook_variables(arguments, {}));
      return {.signal = *signal};
    }
    return Candidacy(arguments, *processes, *client, **printer)
        .run(*std::move(config), *sessions, signals);
  }();
  if (outcome.signal != 0) die_by(outcome.signal);
  return outcome.status;
}

}  // namespace conclave::cli
