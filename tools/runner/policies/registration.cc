#include "conclave/runner/policies/registration.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>

#include "conclave/base/os/resources.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/health_count.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/own_origin.h"
#include "conclave/registry/registry.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/health/address_check.h"

namespace conclave::runner {
namespace {

using namespace std::chrono_literals;

// The timeouts for withdrawing the instance and then for revoking its lease. If the store does not
// respond in time, the lease expires by itself.
constexpr auto kWithdrawTimeout = 1s;
constexpr auto kRegistryCloseTimeout = 400ms;
// Limits how often a failing check's reason is updated, since every client receives each write.
constexpr auto kFailureUpdateInterval = 10s;

// Checks and drains a registered instance, until its COMMAND exits or a signal arrives.
class RegistrationPolicy {
 public:
  RegistrationPolicy(Supervisor& supervisor, const RegistrationRequest& request,
                     Registration& registration)
      : supervisor_(supervisor),
        registration_(registration),
        name_(request.instance.service + "/" + request.instance.id),
        pace_(request.check.pace),
        checks_address_(request.checks_address),
        drain_time_(request.drain) {}

  Outcome run(const CheckRun& check) {
    GuardedCommand* const command = supervisor_.command();
    std::jthread checks;
    if (check) checks = std::jthread([&](const std::stop_token& stop) { repeat(check, stop); });
    std::jthread drain;
    int asked_to_end = 0;
    for (;;) {
      if (const auto end = command != nullptr ? command->poll_end() : std::nullopt) {
        return supervisor_.outcome_of(*end);
      }
      while (const std::optional<int> signal = supervisor_.next_signal()) {
        // Pass SIGHUP on to COMMAND without draining, because many servers just reload on SIGHUP.
        if (command != nullptr && (!asks_for_end(*signal) || *signal == SIGHUP)) {
          command->pass_signal(*signal);
        } else if (std::exchange(asked_to_end, *signal) != 0) {
          drain.request_stop();  // a second signal ends the draining
          is_drained_ = true;
        } else {
          checks = {};
          drain = begin_drain();
        }
      }
      if (is_drained_.exchange(false)) {
        if (command == nullptr) return {};
        command->pass_signal(asked_to_end);
        drain = {};
      }
      tell_state();
      supervisor_.sleep(drain.joinable() ? 10ms : 200ms, {command != nullptr ? command->fd() : -1});
    }
  }

 private:
  void tell(const std::string& text) const { supervisor_.tell(text); }

  // Runs on its own thread.
  void repeat(const CheckRun& check, const std::stop_token& stop) {
    HealthCount count(pace_.rise, pace_.fall);
    // The user has not asked for the default check, so its first failure is reported at once.
    for (int i = 1; checks_address_ && i < pace_.fall; ++i) count.add(false);
    bool was_healthy = false;
    Instant next_update{};
    do {
      HookReport unused;
      const Result<void> passed = check(stop, {}, unused);
      if (stop.stop_requested()) continue;
      const bool has_changed = count.add(passed.has_value());
      const bool still_fails = !passed && count.state() == HealthCount::State::ill;
      if (!has_changed && !(still_fails && BootClock::now() >= next_update)) continue;
      next_update = BootClock::now() + kFailureUpdateInterval;
      was_healthy = was_healthy || passed;
      Instance instance = registration_.instance();
      if (was_healthy) instance.status = passed ? InstanceStatus::up : InstanceStatus::down;
      instance.check_failure = passed ? "" : passed.error().message;
      static_cast<void>(registration_.set(std::move(instance)));
      if (!has_changed) continue;
      const char* const trouble = was_healthy ? " gets no requests: " : " is not up yet: ";
      const char* const success = checks_address_ ? " is up" : " is healthy";
      const std::string news = name_ + (passed ? success : trouble + passed.error().message);
      // Without COMMAND, no server is about to start, so --quiet must not hide this error.
      const bool is_error = checks_address_ && !was_healthy && supervisor_.command() == nullptr;
      is_error ? remark(news) : tell(news);
    } while (sleep_for(pace_.interval, stop));
  }

  std::jthread begin_drain() {
    if (drain_time_.count() > 0) tell(formatted("{} drains for {} ms", name_, drain_time_.count()));
    const auto drain = [this](const std::stop_token& stop) {
      static_cast<void>(registration_.drain(drain_time_, stop));  // tell_state() reports an outage
      if (!stop.stop_requested()) is_drained_ = true;
    };
    std::jthread thread;
    // If no thread can be started, drain on this thread, and let further signals wait.
    if (!try_to_start([&] { thread = std::jthread(drain); })) drain({});
    return thread;
  }

  // Reports each state once, and "pending" only if it lasts for 2 s.
  void tell_state() {
    const RegistrationState state = registration_.state();
    const Instant now = BootClock::now();
    if (state == RegistrationState::pending) {
      if (!pending_since_) pending_since_ = now;
      if (now < *pending_since_ + 2s) return;
      const auto why = registration_.wait({}, now);
      // After an outage the store may turn out to be full. Report that, as it needs an operator.
      const bool is_full = !why && why.error().reason == ErrorReason::store_full;
      // Wait until the first session gives up after 5 s, because only its error names the cause.
      if (told_ == RegistrationState::pending && !is_full && now < *pending_since_ + 6s) return;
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

  Supervisor& supervisor_;
  Registration& registration_;
  std::string name_;
  CheckOptions::Pace pace_;
  bool checks_address_;
  std::chrono::milliseconds drain_time_;
  std::atomic<bool> is_drained_ = false;  // true until COMMAND has been sent the signal
  RegistrationState told_ = RegistrationState::pending;
  std::optional<Instant> pending_since_;
  bool told_pending_ = false;
  bool told_full_ = false;
};

}  // namespace

Result<Outcome> run_registered(const SupervisorOptions& options,
                               const RegistrationRequest& request) {
  const auto is_local = [](const CheckTarget& target) {
    const auto* probe = std::get_if<ProbeTarget>(&target);
    return probe != nullptr && registry::is_own_host(registry::canonical_host(probe->host));
  };
  Instance instance = request.instance;
  instance.runs_at_announcer =
      !options.command.empty() || std::ranges::any_of(request.check.checks, is_local);
  const auto check = request.checks_address
                         ? prepare_address_check(instance.address, request.check.timeout)
                         : prepare_check_run(request.check, options.command_line);
  if (!check) return check.error();
  if (*check) instance.status = InstanceStatus::starting;
  return supervise(options, [&](Supervisor& supervisor) -> Result<Outcome> {
    RegistryOptions registry_options;
    registry_options.session.ttl = options.ttl;
    registry_options.session.close_timeout = kRegistryCloseTimeout;
    registry_options.forms = request.forms;
    Result<Registry> registry = Registry::open(supervisor.client(), registry_options);
    if (!registry) return registry.error();
    if (GuardedCommand* const command = supervisor.command()) {
      start_once(*command, {{"CONCLAVE_SERVICE", instance.service},
                            {"CONCLAVE_INSTANCE_ID", instance.id},
                            {"CONCLAVE_INSTANCE_ADDRESS", instance.address}});
    }
    Result<Registration> registration = registry->announce(instance);
    if (!registration) return registration.error();
    Outcome outcome = RegistrationPolicy(supervisor, request, *registration).run(*check);
    if (const auto gone = registration->withdraw(kWithdrawTimeout); !gone) {
      supervisor.tell(gone.error().message + "; if it then counts as lost, run " +
                      advised_command("override", {instance.service, instance.id}, {{"--clear"}}));
    }
    // If this fails, the lease expires by itself.
    static_cast<void>(registry->close());
    return outcome;
  });
}

Result<void> check_reachable(const std::string& address) {
  std::string host = parse_host_port(address).value().host;
  if (registry::has_impossible_host(address)) {
    return Error{Errc::invalid_argument, address + " has a \"%\", which no host name has"};
  }
  // 0.0.0.0, and [::] in all its spellings.
  constexpr std::string_view kMapped = "::ffff:";
  if (host.starts_with(kMapped)) host.erase(0, kMapped.size());
  if (host.find_first_not_of("0.:") != std::string::npos) return {};
  return Error{Errc::invalid_argument,
               address + " is an address to listen on; give the one at which clients reach this " +
                   "process, or 127.0.0.1 if they all run on this machine"};
}

void warn_of_unreachable(const std::string& address) {
  if (const Result<void> good = check_reachable(address); !good) remark(good.error().message);
}

}  // namespace conclave::runner
