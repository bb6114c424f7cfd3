#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include <poll.h>
#include <unistd.h>

#include "conclave/cli/registry/address_warning.h"
#include "conclave/cli/registry/check_flags.h"
#include "conclave/cli/registry/selector_flags.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/turns/holding.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/registry/registry.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

// Limits for withdrawing the instance and then for revoking its lease. If the store does not answer
// in time, the lease expires by itself.
constexpr auto kWithdrawTimeout = 1s;
constexpr auto kRegistryCloseTimeout = 400ms;

// Unlike a command under a lock, a service keeps running while the store is unreachable.
constexpr std::chrono::hours kNoDeadline(24 * 365 * 100);

// Errors of the library begin with the option's field, for which this puts the user's flag.
Result<void> check_forms(const OtherForms& forms) {
  const auto check = [](const OtherForms& one, const std::string& flag) -> Result<void> {
    const Result<void> good = one.check();
    if (good) return {};
    Error error = good.error();
    error.message.replace(0, error.message.find(' '), flag);
    return error;
  };
  const Result<void> good = check({forms.go_naming_prefix, ""}, "--go-naming");
  return good ? check({"", forms.skydns_domain}, "--skydns") : good;
}

Result<Instance> instance_of(const Arguments& arguments) {
  auto metadata = arguments.pairs("meta");
  if (!metadata) return metadata.error();
  const std::string& address = arguments.operands.at(1);
  Instance instance;
  instance.service = arguments.operands.at(0);
  instance.id = arguments.has("id") ? arguments.text("id") : address;
  instance.address = address;
  instance.status = arguments.has("check") ? InstanceStatus::starting : InstanceStatus::up;
  instance.weight = arguments.number("weight");
  instance.zone = arguments.text("zone");
  instance.version = arguments.text("version");
  instance.metadata = std::move(*metadata);
  instance.tags = tags_of(arguments);
  if (Result<void> good = instance.check(); !good) return good.error();
  warn_of_unreachable(address);
  return instance;
}

// Announces one instance and looks after it until its process ends or a signal comes.
class Announcement {
 public:
  Announcement(const Arguments& arguments, const Signals& signals,
               std::optional<GuardedCommand>& command, std::optional<HealthCheck>& check)
      : arguments_(arguments), signals_(signals), command_(command), check_(check) {}

  Outcome run(Registry& registry, const Instance& instance) {
    name_ = instance.service + "/" + instance.id;
    if (command_) {
      command_->start(kNoDeadline, BootClock::now() + kNoDeadline,
                      {{"CONCLAVE_SERVICE", instance.service},
                       {"CONCLAVE_INSTANCE_ID", instance.id},
                       {"CONCLAVE_INSTANCE_ADDRESS", instance.address}});
    }
    auto announced = registry.announce(instance);
    if (!announced) return {.status = fail(with_needed_rights(arguments_, announced.error()))};
    registration_ = &*announced;
    std::jthread checks;
    if (check_) {
      checks = check_->start([this](HealthCount::State state, const std::string& failure) {
        on_health(state, failure);
      });
    }
    const Outcome outcome = look_after(checks);
    checks = {};
    if (const auto gone = registration_->withdraw(kWithdrawTimeout); !gone) {
      tell(gone.error().message);
    }
    // If this fails, the lease expires by itself.
    static_cast<void>(registry.close());
    return outcome;
  }

 private:
  void tell(const std::string& what) const {
    if (!arguments_.is_set("quiet")) say(what);
  }

  // On the check's thread.
  void on_health(HealthCount::State state, const std::string& failure) {
    const bool healthy = state == HealthCount::State::healthy;
    if (!healthy && !was_healthy_) return tell(name_ + " is not up yet: " + failure);
    was_healthy_ = true;
    static_cast<void>(
        registration_->set_status(healthy ? InstanceStatus::up : InstanceStatus::down));
    tell(healthy ? name_ + " is healthy" : name_ + " gets no requests: " + failure);
  }

  Outcome look_after(std::jthread& checks) {
    Instant drained_at = Instant::max();  // set by the first signal
    int asked_to_end = 0;
    for (;;) {
      if (command_) {
        if (const auto end = command_->poll_end()) {
          Holding holding;
          holding.what = "the registration of " + name_;
          return outcome_of(*end, holding, arguments_.command.front());
        }
        if (::tcgetpgrp(STDIN_FILENO) == ::getpgrp()) command_->pass_foreground();
      }
      while (const auto signal = signals_.next()) {
        // Many servers reload on SIGHUP and go on, so the command decides what it means.
        if (!asks_for_end(*signal) || (command_ && *signal == SIGHUP)) {
          if (command_) pass_on(*signal);
        } else if (asked_to_end != 0) {
          drained_at = BootClock::now();  // a second signal ends the draining
          asked_to_end = *signal;
        } else {
          asked_to_end = *signal;
          checks = {};
          drained_at = drain();
        }
      }
      if (BootClock::now() >= drained_at) {
        if (!command_) return {};
        command_->pass_signal(asked_to_end);
        drained_at = Instant::max();
      }
      tell_state();
      wait(drained_at);
    }
  }

  void pass_on(int signal) {
    if (signal == SIGCONT) return command_->pass_foreground();
    command_->pass_signal(signal);
  }

  // Announces that the instance is draining. Returns the time at which its last requests should
  // have arrived.
  Instant drain() {
    static_cast<void>(registration_->set_status(InstanceStatus::draining));
    const auto time = arguments_.duration("drain");
    if (time.count() > 0) tell(name_ + " drains for " + std::to_string(time.count()) + " ms");
    // Clients send new requests until the store has the new status.
    static_cast<void>(registration_->wait({}, BootClock::now() + 1s));
    return BootClock::now() + time;
  }

  // Reports each state once, and "pending" only if it lasts for 2 s.
  void tell_state() {
    const RegistrationState state = registration_->state();
    const Instant now = BootClock::now();
    if (state == RegistrationState::pending) {
      if (!pending_since_) pending_since_ = now;
      if (now < *pending_since_ + 2s) return;
      const auto why = registration_->wait({}, now);
      // An outage may end in a full store, which somebody has to mend.
      const bool is_full = !why && why.error().reason == ErrorReason::store_full;
      const bool is_news = is_full && !std::exchange(told_full_, true);
      if ((!std::exchange(told_pending_, true) || is_news) && !why) tell(why.error().message);
      return;
    }
    told_full_ = false;
    pending_since_.reset();
    if (state == told_ && !told_pending_) return;
    told_ = state;
    told_pending_ = false;
    tell(state == RegistrationState::registered
             ? name_ + " is registered"
             : name_ + " has been announced by a process that was started later");
  }

  void wait(Instant until) const {
    Duration time = 200ms;
    if (until != Instant::max()) time = std::clamp<Duration>(until - BootClock::now(), 0ms, time);
    const auto time_ms = std::chrono::ceil<std::chrono::milliseconds>(time).count();
    pollfd sources[2] = {{signals_.fd(), POLLIN, 0}, {command_ ? command_->fd() : -1, POLLIN, 0}};
    ::poll(sources, 2, static_cast<int>(time_ms));
  }

  const Arguments& arguments_;
  const Signals& signals_;
  std::optional<GuardedCommand>& command_;
  std::optional<HealthCheck>& check_;
  std::string name_;
  Registration* registration_ = nullptr;
  bool was_healthy_ = false;  // for the check's thread
  RegistrationState told_ = RegistrationState::pending;
  std::optional<Instant> pending_since_;
  bool told_pending_ = false;
  bool told_full_ = false;
};

}  // namespace

int run_register(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto instance = instance_of(arguments);
  if (!instance) return fail(instance.error());
  const auto ttl = ttl_of(arguments);
  if (!ttl) return fail(ttl.error());
  RegistryOptions options;
  options.session.ttl = *ttl;
  options.session.close_timeout = kRegistryCloseTimeout;
  options.forms = {arguments.text("go-naming"), arguments.text("skydns")};
  if (const auto good = check_forms(options.forms); !good) return fail(good.error());
  auto check = prepare_health_check(invocation);
  if (!check) return fail(check.error());
  std::optional<GuardedCommand> command;
  if (!arguments.command.empty()) {
    auto prepared = GuardedCommand::prepare(arguments.command, {}, invocation.command_line);
    if (!prepared) return fail(prepared.error());
    command.emplace(std::move(*prepared));
  }
  // This may ask for a password. Signals are blocked only afterwards, so that ^C can end the
  // prompt.
  auto connection = client_options(arguments);
  if (!connection) return fail(connection.error());
  const Signals signals(command.has_value());
  ignore_broken_pipes();
  // In a scope of its own: registry and client are closed before a signal ends this process.
  const Outcome outcome = [&]() -> Outcome {
    auto client = Client::connect(std::move(*connection));
    if (!client) return {.status = fail(client.error())};
    auto registry = Registry::open(*client, options);
    if (!registry) return {.status = fail(registry.error())};
    return Announcement(arguments, signals, command, *check).run(*registry, *instance);
  }();
  if (outcome.signal != 0) die_by(outcome.signal);
  return outcome.status;
}

}  // namespace conclave::cli
