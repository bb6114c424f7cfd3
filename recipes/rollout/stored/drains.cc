#include "conclave/rollout/stored/drains.h"

#include <algorithm>
#include <optional>

#include <absl/strings/str_replace.h>

#include "conclave/base/crc32c.h"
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

bool have_common_digest(const std::vector<std::string>& some,
                        const std::vector<std::string>& others) {
  return std::ranges::find_first_of(some, others) != some.end();
}

std::string without_numbers(std::string name) {
  std::erase_if(name, [](char c) { return c == '.' || (c >= '0' && c <= '9'); });
  return name;
}

}  // namespace

void Drain::describe(session::FieldCodec& codec) {
  codec.if_set("late", is_late);
  codec.if_set("fingerprint", fingerprint);
  codec.if_set("script", script);
  codec.if_set("check", check);
}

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

bool Drain::is_abandoned(const KeyValue& plan) const {
  return !has_instance && (plan.value.empty() || plan.create_revision > mod_revision);
}

bool Drain::is_same_work(const Drain& later) const {
  if (have_common_digest(script, later.script) || have_common_digest(check, later.check))
    return true;
  // Without a check to compare, match names that differ only in numbers: release-41, release-42.
  return check.empty() && without_numbers(rollout) == without_numbers(later.rollout);
}

std::vector<std::string> digests_of(const std::string& command, const std::string& version) {
  if (command.empty() || version.empty()) return {};
  const std::string whole = std::to_string(crc32c(command));
  return {whole, std::to_string(crc32c(absl::StrReplaceAll(command, {{version, "\n"}})))};
}

bool has_replaced(const KeyValue& plan, std::int64_t round, const KeyValue& other_plan,
                  bool is_same_work) {
  const std::optional<StoredPlan> other = StoredPlan::decode(other_plan.value);
  if (!other || round <= other->approval()) return false;
  return other->aborted || (is_same_work && !other->terms.is_standing() &&
                            plan.create_revision > other_plan.mod_revision);
}

std::vector<Drain> drains_in(const KeyValue& override_kv) {
  std::vector<Drain> drains;
  for (KeyValue layer = override_kv; !layer.value.empty();) {
    const registry::HostMark mark = registry::host_mark_of(layer);
    const std::size_t slash = mark.owner.find('/');
    if (mark.owner.starts_with(kOwnerPrefix) && slash != std::string::npos) {
      const std::string_view owner = mark.owner;
      drains.push_back({.host = mark.host,
                        .rollout = session::decode_part(
                            owner.substr(kOwnerPrefix.size(), slash - kOwnerPrefix.size())),
                        .id = session::decode_part(owner.substr(slash + 1)),
                        .mod_revision = override_kv.mod_revision});
      drains.back() = session::decode_record(session::Fields::of(layer.value), drains.back());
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
         session::encode_record(drain);
}

std::string without_drain(const KeyValue& override_kv, const Drain& drain) {
  return registry::without_host_decision(override_kv, drain.host, owner_of(drain));
}

}  // namespace conclave::rollout
