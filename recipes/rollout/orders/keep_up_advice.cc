#include "conclave/rollout/orders/keep_up_advice.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/location/location.h"

namespace conclave::rollout {
namespace {

// `rollout set` replaces the whole list, so `terms` must start with the plan's current entries.
std::string how_to_set(const std::string& name, std::vector<RolloutPlan::KeepUp> terms) {
  std::string text;
  if (terms.size() > kKeptServicesMax) {
    terms.resize(kKeptServicesMax);
    text = formatted("a plan can keep {} services up; ", kKeptServicesMax);
  }
  std::vector<AdvisedFlag> flags;
  flags.reserve(terms.size());
  for (const auto& [service, instances] : terms) {
    flags.push_back({"--keep-up", service + "=" + std::to_string(instances)});
  }
  return text + "if all its hosts drain, run " + advised_command("rollout set", {name}, flags);
}

}  // namespace

void KeepUpAdvice::add_registry_key(const KeyValue& kv) {
  const auto name = registry::parse_key(kv.key);
  if (!name || registry::is_election_entry(*name, kv)) return;
  const std::string host = Location::of_instance(*name, kv).host;
  if (!host.empty()) services_[name->service].machines.insert(host);
}

void KeepUpAdvice::add_other_plan(const RolloutPlan& plan) {
  for (const auto& [service, instances] : plan.keep_up) {
    services_[service].kept = std::max(services_[service].kept, instances);
  }
}

std::string KeepUpAdvice::text(const std::string& name, const RolloutPlan& plan) const {
  std::vector<RolloutPlan::KeepUp> lacking;
  for (const auto& [service, known] : services_) {
    if (known.kept == 0 || known.machines.empty()) continue;
    if (std::ranges::count(plan.keep_up, service, &RolloutPlan::KeepUp::service) > 0) continue;
    lacking.push_back({service, known.kept});
  }
  if (lacking.empty() || plan.keep_up.size() >= kKeptServicesMax) return "";
  std::string text = "this plan has no minimum for " + lacking.front().service;
  if (lacking.size() > 1) text += formatted(" and {} more", lacking.size() - 1);
  text += ", so a host may start while other instances are down; ";
  auto terms = plan.keep_up;
  terms.append_range(lacking);
  return text + how_to_set(name, std::move(terms));
}

std::string advice_for_standing_plan(const std::string& name, RolloutPlan other,
                                     const RolloutPlan& plan) {
  const auto before = other.keep_up;
  for (const RolloutPlan::KeepUp& term : plan.keep_up) {
    const auto same = std::ranges::find(other.keep_up, term.service, &RolloutPlan::KeepUp::service);
    if (same != other.keep_up.end()) {
      same->instances = std::max(same->instances, term.instances);
    } else if (other.keep_up.size() < kKeptServicesMax) {
      other.keep_up.push_back(term);
    }
  }
  if (!other.is_standing() || other.keep_up == before) return "";
  return formatted("the standing plan {} does not obey this plan's minimum; {}", name,
                   how_to_set(name, std::move(other.keep_up)));
}

}  // namespace conclave::rollout
