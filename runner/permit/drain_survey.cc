#include "conclave/runner/permit/drain_survey.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/registry/host_match.h"

namespace conclave::runner {
namespace {

constexpr std::string_view kReplicaSuffix = "-replica";

DrainTarget target_of(const std::string& service, const std::string& id) {
  return {.key = registry::override_key(service, id), .instance = {.service = service, .id = id}};
}

}  // namespace

std::string DrainTarget::text() const {
  return instance.service + "/" + instance.id;
}

void DrainSurvey::take(const KeyValue& kv) {
  const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
  if (!name) return;
  if (name->kind == registry::EntryName::Kind::override_) {
    take_drains(target_of(name->service, name->id), kv);
  } else if (wanted_ == Wanted::in_service) {
    take_instance(*name, kv);
  }
}

void DrainSurvey::take_instance(const registry::EntryName& name, const KeyValue& kv) {
  if (registry::is_instance_on(name, kv, drain_.host)) add(target_of(name.service, name.id));
  if (!registry::is_leader_on(name, kv, drain_.host)) return;
  if (std::ranges::count(led_services_, name.service) == 0) led_services_.push_back(name.service);
  // The override is there before the leader becomes a follower, so that it gets no request as one.
  DrainTarget follower = target_of(name.service + std::string(kReplicaSuffix),
                                   registry::decode_instance(name, kv).value().address);
  follower.is_optional = true;
  add(std::move(follower));
}

void DrainSurvey::take_drains(DrainTarget target, const KeyValue& kv) {
  bool is_own = false;
  for (const rollout::Drain& drain : rollout::drains_in(kv)) {
    if (drain.is_same_run(drain_)) {
      is_own = true;
    } else if (drain.host == drain_.host && wanted_ == Wanted::all_drains) {
      target.earlier_drains.push_back(drain);
    }
  }
  has_own_drain_ = has_own_drain_ || is_own;
  if (wanted_ != Wanted::in_service && (is_own || !target.earlier_drains.empty())) {
    add(std::move(target));
  }
}

void DrainSurvey::add(DrainTarget target) {
  if (std::ranges::count(targets_, target.key, &DrainTarget::key) > 0) return;
  target.is_late = is_late_;
  target.is_optional = target.is_optional || is_late_;
  targets_.push_back(std::move(target));
}

std::string leader_key_for(const registry::EntryName& instance) {
  std::string_view service = instance.service;
  if (!service.ends_with(kReplicaSuffix)) return "";
  service.remove_suffix(kReplicaSuffix.size());
  return registry::instance_key(service, "leader");
}

}  // namespace conclave::runner
