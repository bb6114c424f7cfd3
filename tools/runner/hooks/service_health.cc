#include "conclave/runner/hooks/service_health.h"

#include <utility>

namespace conclave::runner {
namespace {

// A failure this soon after the follow hook may come from a restart that the hook has triggered.
constexpr std::chrono::seconds kAftermathOfHook(10);
// How often the follow hook is rerun in a row before failed checks are blamed on the hook itself.
// The limit is higher if the check has passed in between.
constexpr int kRepeatsWithoutPass = 1;
constexpr int kRepeatsWithPass = 3;

}  // namespace

bool ServiceHealth::on_order(const election::Order& order) {
  using Kind = election::Order::Kind;
  const bool is_repeat = order.kind == Kind::follow && order_.kind == Kind::follow &&
                         order.key == order_.key && order.value == order_.value &&
                         order.fence.revision == order_.fence.revision;
  if (is_repeat && phase_ != Phase::idle) return false;
  repeats_ = is_repeat ? repeats_ + 1 : 0;
  if (!is_repeat) excuses_.reset();
  is_excused_ = false;
  order_ = order;
  enter(order.kind == Kind::lead     ? Phase::promoting
        : order.kind == Kind::follow ? Phase::following
                                     : Phase::idle);
  return true;
}

void ServiceHealth::on_report(election::Report report) {
  using election::Report;
  if (report == Report::promoted && phase_ == Phase::promoting) enter(Phase::leader);
  if (report == Report::out_of_time && phase_ == Phase::leader) enter(Phase::idle);
  if (report != Report::followed || phase_ != Phase::following) return;
  enter(Phase::follower);
  followed_at_.reset();
  has_passed_as_follower_ = false;
  excused_until_.reset();
}

void ServiceHealth::enter(Phase phase) {
  phase_ = phase;
  ++serial_;
}

ServiceHealth::Expectation ServiceHealth::expectation() const {
  const char* const role = phase_ == Phase::leader     ? "leader"
                           : phase_ == Phase::follower ? "follower"
                                                       : "none";
  // These orders name the leader of a term that is over.
  using Kind = election::Order::Kind;
  const bool is_of_past = order_.kind == Kind::clean_up || order_.kind == Kind::detach;
  return {role, is_of_past ? "" : order_.value, serial_};
}

bool ServiceHealth::counts_crash_at_once(const CrashRule& rule) const {
  if (rule.is_fall_given) return false;
  if (phase_ == Phase::following || phase_ == Phase::follower) return true;
  return rule.wanted_copies >= 2 &&
         (rule.reported_copies == 0 || rule.reported_copies >= rule.wanted_copies);
}

std::optional<bool> ServiceHealth::on_check(Instant now, std::uint64_t serial, bool has_passed,
                                            bool has_crashed) {
  if (!followed_at_) followed_at_ = now;
  // Ignore a failure during a promotion, which may restart the service. Also ignore it if the role
  // has changed since the check began, because the check then expected the wrong role.
  if (!has_passed && (phase_ == Phase::promoting || serial != serial_)) return std::nullopt;
  if (!has_passed && !std::exchange(is_failing_, true)) {
    is_excused_ = count_.state() == HealthCount::State::healthy && is_caused_by_hook(now);
  }
  bool has_changed = count_.add(has_passed);
  for (int failures = 1; has_crashed && !has_passed && !has_changed && failures < fall_;
       ++failures) {
    has_changed = count_.add(false);
  }
  if (!has_passed) on_failure(now);
  const bool is_healthy = count_.state() == HealthCount::State::healthy;
  if (has_passed && is_healthy) {
    is_failing_ = false;
    has_passed_as_follower_ = has_passed_as_follower_ || serial == serial_;
  }
  if (!has_changed) return std::nullopt;
  return is_healthy;
}

// An unhealthy follower is no longer expected to have a role. The check then tests only whether the
// service works. Once the check passes, the follow hook corrects the role.
void ServiceHealth::on_failure(Instant now) {
  if (phase_ != Phase::follower || count_.state() != HealthCount::State::ill) return;
  if (is_excused_ && !excused_until_) excused_until_ = now + excuses_.next();
  if (is_excused_ && now < excused_until_) return;
  is_excused_ = false;
  enter(Phase::idle);
}

bool ServiceHealth::is_caused_by_hook(Instant now) {
  if (phase_ != Phase::follower) return phase_ == Phase::following;
  if (!has_passed_as_follower_) return repeats_ >= kRepeatsWithoutPass;
  if (now - followed_at_.value_or(now) > kAftermathOfHook) repeats_ = 0;
  return repeats_ >= kRepeatsWithPass;
}

}  // namespace conclave::runner
