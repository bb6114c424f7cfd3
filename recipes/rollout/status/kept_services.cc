#include "conclave/rollout/status/kept_services.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <utility>
#include <variant>

#include "conclave/base/text/format.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_override.h"
#include "conclave/rollout/rules/capacity.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/session/optional_right.h"
#include "conclave/session/store_calls.h"
#include "conclave/store/reads.h"

namespace conclave::rollout {
namespace {

constexpr std::int64_t kHistoryRevisionsMax = 100'000;
constexpr std::size_t kCausesShownMax = 5;

std::string why_no_requests(const Instance& instance,
                            const std::optional<InstanceOverride>& decided) {
  const Instance shown = registry::overridden(instance, decided);
  if (shown.status == InstanceStatus::up) return "has the weight 0";
  const std::string& why = decided && decided->status ? decided->reason : instance.check_failure;
  return "is " + std::string(name_of(shown.status)) + (why.empty() ? "" : " (" + why + ")");
}

std::map<std::string, std::string> hosts_by_id(const GetResult& keys) {
  std::map<std::string, std::string> machines;
  for (const KeyValue& kv : keys.kvs) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
    if (!name || name->kind != registry::EntryName::Kind::instance) continue;
    const Result<Instance> instance = registry::decode_instance(*name, kv);
    if (instance) machines[name->id] = host_of(*instance);
  }
  return machines;
}

}  // namespace

Result<KeptServices> read_kept_services(Store& store,
                                        const std::vector<RolloutPlan::KeepUp>& terms) {
  const session::ScopedOptionalRight optional;
  KeptServices services;
  for (const RolloutPlan::KeepUp& term : terms) {
    Txn txn;
    Capacity::request({term}, txn);
    Result<TxnResult> keys = session::commit(store, std::move(txn));
    if (!keys && keys.error().code != Errc::permission_denied) return keys.error();
    if (keys) services.readable.push_back({term, *std::move(keys)});
  }
  return services;
}

Result<std::optional<std::set<std::string>>> read_machines(Store& store) {
  const session::ScopedOptionalRight optional;
  std::set<std::string> machines;
  const Result<GetResult> keys = session::read(store, read_prefix(registry::registry_prefix()));
  if (!keys && keys.error().code == Errc::permission_denied)
    return std::optional<std::set<std::string>>();
  if (!keys) return keys.error();
  for (const KeyValue& kv : keys->kvs) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
    if (!name) continue;
    if (name->kind == registry::EntryName::Kind::override_) {
      machines.insert(registry::host_mark_of(kv).host);
    } else if (const Result<Instance> instance = registry::decode_instance(*name, kv)) {
      machines.insert(host_of(*instance));
    }
  }
  return std::optional(std::move(machines));
}

std::vector<Drain> drains_of(const KeptServices::Service& service) {
  std::vector<Drain> drains;
  for (const KeyValue& kv : std::get<GetResult>(service.keys.results.at(0)).kvs) {
    if (kv.key.ends_with("/override")) std::ranges::move(drains_in(kv), std::back_inserter(drains));
  }
  return drains;
}

// The keys are sorted, so an instance's override key comes directly after the instance's own key.
RolloutShortage shortage_of(const KeptServices::Service& service) {
  RolloutShortage shortage{.service = service.term.service,
                           .unregistered = service.term.instances + 1};
  const std::vector<KeyValue>& kvs = std::get<GetResult>(service.keys.results.at(0)).kvs;
  for (auto kv = kvs.begin(); kv != kvs.end(); ++kv) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv->key);
    if (!name || name->kind != registry::EntryName::Kind::instance) continue;
    const Result<Instance> instance = registry::decode_instance(*name, *kv);
    if (!instance) continue;
    --shortage.unregistered;
    std::optional<InstanceOverride> decided;
    if (const auto next = kv + 1;
        next != kvs.end() && next->key == registry::override_key(name->service, name->id)) {
      if (auto read = registry::decode_override(*next)) decided = *std::move(read);
    }
    if (registry::gets_requests(*instance, decided)) continue;
    shortage.causes.push_back(
        formatted("{}/{} {}", name->service, name->id, why_no_requests(*instance, decided)));
  }
  // The caller has found a shortage, so if no instance is down, report at least one as missing. The
  // count above can be too low, because upgrading one machine can take several instances down.
  shortage.unregistered =
      std::max<std::int64_t>(shortage.unregistered, shortage.causes.empty() ? 1 : 0);
  return shortage;
}

// Walks back through the store's history in growing steps. Counting keys is much cheaper than
// reading them, so the instances are read only at revisions where their number has changed.
std::vector<std::string> find_lost_instances(Store& store, const std::string& service,
                                             std::int64_t wanted) {
  std::vector<std::string> lost;
  if (wanted <= 0) return lost;
  Get keys = read_prefix(registry::service_prefix(service));
  const Result<GetResult> now = session::read(store, keys);
  if (!now) return lost;
  std::map<std::string, std::string> known = hosts_by_id(*now);
  std::int64_t count = now->count;
  for (std::int64_t back = 1;
       back < std::min(now->revision, kHistoryRevisionsMax) && std::ssize(lost) < wanted;
       back += 1 + back / 4) {
    keys.revision = now->revision - back;
    Get counting = keys;
    counting.count_only = true;
    const Result<GetResult> counted = session::read(store, counting);
    if (!counted) break;
    if (std::exchange(count, counted->count) == counted->count) continue;
    const Result<GetResult> then = session::read(store, keys);
    if (!then) break;
    const std::map<std::string, std::string> earlier = hosts_by_id(*then);
    // An instance that came back under a new id is not lost. So compare each machine's number of
    // instances then and now, and report only as many vanished ids as that number has dropped.
    std::map<std::string, std::int64_t> surplus;
    for (const auto& [id, machine] : earlier) ++surplus[machine];
    for (const auto& [id, machine] : known) --surplus[machine];
    for (const auto& [id, machine] : earlier) {
      if (known.contains(id) || surplus[machine]-- <= 0) continue;
      known[id] = machine;
      lost.push_back(id);
    }
  }
  return lost;
}

void add_lost_instances(RolloutState& state, const std::vector<std::string>& ids) {
  const auto obstacle =
      std::ranges::find(state.obstacles, RolloutReason::keep_up, &RolloutRefusal::reason);
  if (!state.shortage || obstacle == state.obstacles.end()) return;
  RolloutShortage& shortage = *state.shortage;
  obstacle->text.resize(obstacle->text.size() - causes_text(shortage).size());
  for (const std::string& id : ids) {
    shortage.causes.push_back(formatted("{}/{} is gone", shortage.service, id));
  }
  obstacle->text += causes_text(shortage);
}

std::string causes_text(const RolloutShortage& shortage) {
  const std::vector<std::string>& causes = shortage.causes;
  std::string text;
  for (std::size_t i = 0; i < std::min(causes.size(), kCausesShownMax); ++i) {
    text.append(i == 0 ? "; " : ", ").append(causes[i]);
  }
  if (causes.size() <= kCausesShownMax) return text;
  return formatted("{}, and {} more", text, causes.size() - kCausesShownMax);
}

}  // namespace conclave::rollout
