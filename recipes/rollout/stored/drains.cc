#include "conclave/rollout/stored/drains.h"

#include "conclave/registry/entries.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/session/key_part.h"

namespace conclave::rollout {
namespace {

constexpr std::string_view kOwnerPrefix = "rollout ";

std::string owner_of(const Drain& drain) {
  return std::string(kOwnerPrefix) + session::encode_part(drain.rollout) + "/" +
         session::encode_part(drain.id);
}

}  // namespace

std::string Drain::permit_key() const {
  return Keys::of(Keys(rollout).holders, id);
}

std::string Drain::plan_key() const {
  return Keys(rollout).plan;
}

bool Drain::is_attended(const KeyValue& permit) const {
  if (permit.value.empty()) return false;
  const Holder holder = Holder::decode(id, permit.value, permit.mod_revision);
  return holder.failure.empty() &&
         (holder.drain_host.empty() || registry::canonical_host(holder.drain_host) == host);
}

bool Drain::is_same_run(const Drain& other) const {
  return host == other.host && rollout == other.rollout && id == other.id;
}

bool has_replaced(const KeyValue& plan, std::int64_t round, const KeyValue& other_plan) {
  const std::optional<StoredPlan> other = StoredPlan::decode(other_plan.value);
  if (!other || round <= other->approval()) return false;
  return other->aborted ||
         (!other->terms.is_standing() && plan.create_revision > other_plan.mod_revision);
}

std::vector<Drain> drains_in(const KeyValue& override_kv) {
  std::vector<Drain> drains;
  for (KeyValue layer = override_kv; !layer.value.empty();) {
    const registry::HostMark mark = registry::host_mark_of(layer);
    const std::size_t slash = mark.owner.find('/');
    if (mark.owner.starts_with(kOwnerPrefix) && slash != std::string::npos) {
      const std::string_view owner = mark.owner;
      const session::Fields fields = session::Fields::of(layer.value);
      drains.push_back({.host = mark.host,
                        .rollout = session::decode_part(
                            owner.substr(kOwnerPrefix.size(), slash - kOwnerPrefix.size())),
                        .id = session::decode_part(owner.substr(slash + 1)),
                        .is_late = fields.has("late"),
                        .fingerprint = fields.text("fingerprint")});
    }
    layer.value = mark.before;
  }
  return drains;
}

std::string with_drain(const KeyValue& override_kv, const Drain& drain) {
  InstanceOverride drained{.status = InstanceStatus::draining,
                           .reason = "rollout " + drain.rollout};
  // InstanceOverride::reason has a maximum length, so omit the rollout's name if it is too long.
  if (!drained.check()) drained.reason = "rollout";
  return registry::with_host_decision(override_kv, drain.host, drained, owner_of(drain)) +
         (drain.is_late ? "late=1\n" : "") +
         (drain.fingerprint.empty() ? "" : "fingerprint=" + drain.fingerprint + "\n");
}

std::string without_drain(const KeyValue& override_kv, const Drain& drain) {
  return registry::without_host_decision(override_kv, drain.host, owner_of(drain));
}

}  // namespace conclave::rollout
