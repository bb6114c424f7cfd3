#include "conclave/rollout/status/kept_services.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_override.h"
#include "conclave/registry/presence.h"
#include "conclave/rollout/rules/capacity.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/session/optional_right.h"
#include "conclave/session/store_calls.h"
#include "conclave/store/reads.h"

namespace conclave::rollout {
namespace {

constexpr std::size_t kCausesShownMax = 5;

std::string why_no_requests(const Instance& instance,
                            const std::optional<InstanceOverride>& decided) {
  const Instance shown = registry::overridden(instance, decided);
  if (shown.status == InstanceStatus::up) return "has the weight 0";
  const std::string& why = decided && decided->status ? decided->reason : instance.check_failure;
  return "is " + std::string(name_of(shown.status)) + (why.empty() ? "" : " (" + why + ")");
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
  for (const KeyValue& kv : read_at(service.keys, 0).kvs) {
    if (kv.key.ends_with("/override")) std::ranges::move(drains_in(kv), std::back_inserter(drains));
  }
  return drains;
}

RolloutShortage shortage_of(const KeptServices::Service& service, std::uint64_t cluster_id) {
  RolloutShortage shortage{.service = service.term.service,
                           .unregistered = service.term.instances + 1};
  const GetResult& read = read_at(service.keys, 0);
  std::vector<const KeyValue*> keys;
  for (const KeyValue& kv : read.kvs) {
    keys.push_back(&kv);
    const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
    if (!name || name->kind != registry::EntryName::Kind::instance) continue;
    const Result<Instance> instance = registry::decode_instance(*name, kv);
    if (!instance) continue;
    --shortage.unregistered;
    std::optional<InstanceOverride> decided;
    const std::string key = registry::override_key(name->service, name->id);
    if (const auto decoded = registry::decode_override(key_in(read, key))) decided = *decoded;
    if (registry::gets_requests(*instance, decided)) continue;
    shortage.causes.push_back(
        formatted("{}/{} {}", name->service, name->id, why_no_requests(*instance, decided)));
  }
  // The caller has found a shortage, so if no instance is down, report at least one as missing. The
  // count above can be too low, because upgrading one machine can take several instances down.
  shortage.unregistered =
      std::max<std::int64_t>(shortage.unregistered, shortage.causes.empty() ? 1 : 0);
  for (const registry::LostInstance& lost : registry::Census(keys, cluster_id).lost())
    shortage.causes.push_back(formatted("{}/{} is gone", shortage.service, lost.instance.id));
  return shortage;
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
