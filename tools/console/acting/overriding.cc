#include "conclave/console/acting/overriding.h"

#include <algorithm>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/registry.h"
#include "conclave/rollout/location/known_hosts.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/session/store_calls.h"
#include "conclave/store/reads.h"

namespace conclave::console {

Result<HostTarget> find_target(Store& store, const std::string& host) {
  const Result<std::string> wanted = registry::checked_host(host);
  const auto hosts = wanted ? read_hosts(store) : wanted.error();
  if (!hosts) return hosts.error();
  const Result<const KnownHost*> found = find_host(*hosts, *wanted);
  HostTarget at_address{*wanted};
  HostTarget whole{*wanted};
  for (const KnownHost& one : *hosts) {
    for (const HostRecord& record : one.records) {
      if (record.kind != HostRecord::Kind::instance) continue;
      const InstanceName name{record.item, record.id};
      if (record.aliases.front() == *wanted) at_address.instances.push_back(name);
      if (found && *found == &one) whole.instances.push_back(name);
    }
  }
  if (!at_address.instances.empty() && !(found && (*found)->name == *wanted)) return at_address;
  if (!found && found.error().code != Errc::not_found) return found.error();
  return whole;
}

Result<std::vector<InstanceName>> override_host(Store& store, const HostTarget& target,
                                                const std::optional<InstanceOverride>& decided) {
  const auto& [host, instances] = target;
  auto names = decided ? decide_host(store, host, *decided, instances)
                       : undecide_host(store, host, instances);
  // Clearing also deletes the records of vanished instances. PlanningStore allows only one compare
  // per write. That is enough, because an instance that returns rewrites its record.
  for (const InstanceName& name : instances) {
    if (decided || !names) break;
    const std::string key = registry::presence_key(name.service, name.id);
    const auto live = session::read(store, {.key = registry::instance_key(name.service, name.id)});
    const auto record = live ? session::read(store, {.key = key}) : live.error();
    if (!record) return record.error();
    if (!live->kvs.empty() || record->kvs.empty()) continue;
    const auto forgotten = session::commit(store, {{exists(key)}, {Delete{key}}});
    if (!forgotten) return forgotten.error();
    if (!std::ranges::contains(*names, name)) names->push_back(name);
  }
  if (!names || !names->empty() || !check_no_leader(store, target)) return names;
  return Error{Errc::not_found,
               decided ? "no instance has an address at " + host
                       : formatted("nothing was decided about {}; for a rollout's drain, see {}",
                                   host, advised_command("status"))};
}

Result<void> check_no_leader(Store& store, const HostTarget& target) {
  const auto leaders = leaders_at(store, target.host, target.instances);
  if (!leaders || leaders->empty()) return leaders ? Result<void>() : leaders.error();
  return Error{Errc::refused, formatted("{} still gets requests here, because this machine leads "
                                        "its election; to move them, use {}",
                                        printable(leaders->front().service),
                                        advised_command("elect", {"NAME"}, {{"--hand-over"}}))};
}

Result<void> clear_override(Store& store, const InstanceName& name, std::optional<int64_t> weight) {
  if (!weight) return Registry::undecide(store, name.service, name.id);
  const InstanceOverride kept{.weight = weight};
  if (Result<void> good = kept.check(); !good) return good;
  const Put put{registry::override_key(name.service, name.id), registry::encode(kept)};
  return session::commit(store, {.success = {put}}).transform([](const TxnResult&) {});
}

std::vector<std::string> rollout_warnings(Store& store, const HostTarget& target) {
  const auto& [host, instances] = target;
  const std::string prefix = host.empty()
                                 ? registry::instance_prefix(instances[0].service, instances[0].id)
                                 : registry::registry_prefix();
  const auto read = session::read(store, read_prefix(prefix));
  if (!read) return {};
  const auto is_meant = [&](const KeyValue& kv, const std::string& drained_host) {
    const auto name = registry::parse_key(kv.key).value_or(registry::EntryName());
    return drained_host == host ||
           std::ranges::contains(instances, InstanceName{name.service, name.id});
  };
  const bool stays = !host.empty() && std::ranges::any_of(read->kvs, [&](const KeyValue& kv) {
    const registry::HostMark mark = registry::host_mark_of(kv);
    return kv.key.ends_with("/override") && !mark.host.empty() && mark.owner.empty() &&
           is_meant(kv, mark.host);
  });
  std::vector<std::string> warnings;
  for (const KeyValue& kv : read->kvs) {
    for (const rollout::Drain& drain : rollout::drains_in(kv)) {
      if (!is_meant(kv, drain.host)) continue;
      warnings.push_back(printable(kv.key + " has a drain of the rollout " + drain.rollout) +
                         (stays ? "; to end that too, run this again" : ", which ends now"));
    }
  }
  return warnings;
}

}  // namespace conclave::console
