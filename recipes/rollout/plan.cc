#include "conclave/rollout/plan.h"

#include <set>
#include <string_view>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/rollout/plan/windows.h"
#include "conclave/session/key_part.h"

namespace conclave {
namespace {

// Limits each list in a plan, because every host reads and evaluates the whole plan.
constexpr std::size_t kPlanListMax = 100;
// The host list is written in one transaction, and etcd limits a request to 1.5 MiB by default.
constexpr std::size_t kHostListBytesMax = 1'400'000;
// The first waiting host watches every service that must keep instances up.
constexpr std::size_t kKeptServicesMax = 10;
constexpr std::int64_t kWaveMax = 1'000'000'000;
constexpr std::chrono::hours kPlanTimeMax(100 * 8760);

Error bad_plan(std::string why) {
  return {Errc::invalid_argument, std::move(why)};
}

Error lacks_fleet(const std::string& flag, const Share& share) {
  return bad_plan(
      formatted("{} {} needs --fleet or --hosts, to say how many 100% are", flag, share.text()));
}

Result<void> check_waves(const RolloutPlan& plan) {
  for (const Share& wave : plan.waves) {
    if (wave.value < 1 || wave.value > (wave.percent ? 100 : kWaveMax)) {
      return bad_plan("the wave " + wave.text() + " must be from 1 host to 100%");
    }
    if (wave.percent && wave.value < 100 && plan.fleet == 0) return lacks_fleet("--waves", wave);
  }
  const std::vector<std::int64_t> sizes = plan.wave_sizes();
  for (std::size_t i = 1; i < plan.waves.size(); ++i) {
    const Share& before = plan.waves[i - 1];
    const Share& wave = plan.waves[i];
    // Waves must grow, but "1" and "10%" may be the same size in a small fleet, so allow that tie.
    if (before.percent == wave.percent ? wave.value <= before.value : sizes[i] < sizes[i - 1]) {
      return bad_plan("waves must grow, since each counts the hosts in all, but " + wave.text() +
                      " follows " + before.text());
    }
  }
  return {};
}

Result<void> check_canaries(const RolloutPlan& plan) {
  std::set<std::string> seen;
  for (const std::string& canary : plan.canaries) {
    if (Result<void> good = session::check_part("a canary", canary); !good) return good;
    if (!seen.insert(canary).second) return bad_plan("the canary " + canary + " is named twice");
  }
  if (plan.fleet > 0 && std::ssize(seen) > plan.fleet) {
    return bad_plan("there are more canaries than the fleet has hosts");
  }
  return {};
}

Result<void> check_keep_up(const RolloutPlan& plan) {
  if (plan.keep_up.size() > kKeptServicesMax) {
    return bad_plan(formatted("a plan keeps up at most {} services", kKeptServicesMax));
  }
  std::set<std::string_view> seen;
  for (const auto& [service, instances] : plan.keep_up) {
    if (Result<void> good = session::check_part("a service to keep up", service); !good)
      return good;
    if (!seen.insert(service).second) return bad_plan("the service " + service + " is named twice");
    if (instances < 1 || instances > kWaveMax) {
      return bad_plan("the instances of " + service + " to keep up must be from 1 to a billion");
    }
  }
  return {};
}

Result<void> check_listed_hosts(const RolloutPlan& plan) {
  std::set<std::string_view> seen;
  std::size_t bytes = 0;
  for (const auto& [id, zone] : plan.hosts) {
    Result<void> good = session::check_part("a listed host", id);
    if (good && !zone.empty()) good = session::check_part("the zone of " + id, zone);
    if (!good) return good;
    if (!seen.insert(id).second) return bad_plan("the host " + id + " is listed twice");
    bytes += id.size() + zone.size() + 2;
  }
  if (bytes <= kHostListBytesMax) return {};
  return bad_plan("the list of hosts has " + std::to_string(bytes) + " bytes, but at most " +
                  std::to_string(kHostListBytesMax) + " fit: split the fleet into rollouts");
}

}  // namespace

std::vector<std::int64_t> RolloutPlan::wave_sizes() const {
  if (waves.empty() && !canaries.empty()) return {std::ssize(canaries), kEverybody};
  std::vector<std::int64_t> sizes;
  sizes.reserve(waves.size());
  for (const Share& wave : waves) {
    const bool all = wave.percent ? wave.value == 100 : fleet > 0 && wave.value >= fleet;
    sizes.push_back(all ? kEverybody : wave.of(fleet));
  }
  return sizes;
}

Result<void> RolloutPlan::check(std::int64_t now_ms) const {
  if (!hosts.empty() && fleet != std::ssize(hosts)) {
    RolloutPlan counted = *this;
    counted.fleet = std::ssize(hosts);
    return counted.check(now_ms);
  }
  if (!is_standing()) {
    if (Result<void> good = session::check_part("version", version); !good) return good;
  } else if (!waves.empty() || !canaries.empty() || soak.count() != 0) {
    return bad_plan("waves, canaries and a soak need a version: a standing plan has none");
  }
  if (fleet == 0 && limit.percent) return lacks_fleet("--limit", limit);
  if (fleet == 0 && zone_limit && zone_limit->percent)
    return lacks_fleet("--zone-limit", *zone_limit);
  if (Result<void> good = SemaphoreLimit{limit, zone_limit, fleet, failure_budget}.check(); !good) {
    return good;
  }
  for (const auto& [what, time] : {std::pair("soak", soak), std::pair("deadline", deadline)}) {
    if (time.count() < 0 || time > kPlanTimeMax) {
      return bad_plan(std::string(what) + " must be from 0 to a hundred years");
    }
  }
  if (recheck && waves.empty() && canaries.empty()) {
    return bad_plan("a recheck lies between waves: it needs waves or canaries");
  }
  if (release_overdue && deadline.count() == 0) {
    return bad_plan("overdue permits can be released only if there is a deadline");
  }
  for (const auto& [what, count] :
       {std::pair("waves", waves.size()), std::pair("canaries", canaries.size()),
        std::pair("windows", windows.size()), std::pair("blackouts", blackouts.size())}) {
    if (count > kPlanListMax) {
      return bad_plan(formatted("a plan has at most {} {}", kPlanListMax, what));
    }
  }
  if (Result<void> good = check_waves(*this); !good) return good;
  if (Result<void> good = check_canaries(*this); !good) return good;
  if (Result<void> good = check_keep_up(*this); !good) return good;
  if (Result<void> good = check_listed_hosts(*this); !good) return good;
  return rollout::Windows::check(windows, blackouts, now_ms);
}

}  // namespace conclave
