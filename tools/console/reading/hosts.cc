#include "conclave/console/reading/hosts.h"

#include <array>
#include <map>

#include "conclave/registry/host_match.h"

namespace conclave::console {
namespace {

// The section of each HostRecord::Kind.
constexpr std::array kSectionsOfRecords{Section::cluster, Section::elections, Section::services,
                                        Section::rollouts};

std::string state_of_candidate(const ElectionStatus& status, const HostRecord& record) {
  const auto is_it = [&record](const CandidateStatus& one) {
    return one.contender.info && one.contender.info->host == record.name &&
           one.contender.value.starts_with(record.id);
  };
  if (!record.is_live) return "absent";
  if (!status.candidates.empty() && is_it(status.candidates.front()) && status.leader_acts)
    return "leader";
  const auto aside = std::ranges::find_if(status.aside, is_it);
  return aside == status.aside.end() ? "follower" : aside->reason;
}

}  // namespace

std::vector<KnownHost> hosts_of(const Model& model) {
  using enum HostRecord::Kind;
  const StoreState& state = model.cache.state();
  std::vector<HostRecord> records;
  for (const auto& [key, kv] : model.cache.keys().values) add_host_records(kv, records);
  for (const auto& [name, item] : state[Section::services]) {
    for (const auto& [lost, origin, host] : item.as<ServiceRecord>().lost)
      add_host_records(
          {registry::instance_key(name, lost.id), registry::encode_location(lost, origin)},
          records);
  }
  for (HostRecord& record : records) {
    const auto* service = state.find<ServiceRecord>(Section::services, record.item);
    const auto* election = state.find<ElectionRecord>(Section::elections, record.item);
    if (record.kind == candidate && election != nullptr)
      record.state = state_of_candidate(election->status, record);
    if (record.kind != instance || service == nullptr) continue;
    const InstancePointer known = service->view->find(record.id);
    record.state = known ? name_of(known->instance.status) : "lost";
    if (known) record.version = known->instance.version;
  }
  for (const auto& [name, item] : state[Section::rollouts]) {
    const RolloutState& now = item.as<RolloutRecord>().state;
    for (const RolloutHost& one : now.hosts) {
      records.push_back({.kind = rollout,
                         .item = name,
                         .id = one.id,
                         .aliases = {registry::canonical_host(one.id)},
                         .state = one.held ? "held" : std::string(name_of(one.state)),
                         .version = one.state == RolloutHost::State::done ? now.plan.version : ""});
    }
  }
  for (const MemberState& one : state.cluster.members) {
    records.push_back(
        {.kind = member,
         .id = one.name,
         .name = one.host_name,
         .fingerprint = one.fingerprint,
         .aliases = {host_in_address(one.address), registry::canonical_host(one.name)},
         .is_live = true,
         .state = std::string(name_of(one.role)),
         .version = one.version});
  }
  return group_hosts(std::move(records));
}

std::vector<std::vector<const Finding*>> problems_of(const Model& model,
                                                     const std::vector<KnownHost>& hosts) {
  // A problem's subject is a record's id, either alone or in a phrase such as "the data of ID".
  std::map<std::pair<Section, std::string_view>, std::multimap<std::string_view, const Finding*>>
      named;
  for (const Finding& one : model.cache.findings()) {
    if (!one.is_problem) continue;
    const bool is_of_member = one.section == Section::cluster;
    auto& of_item = named[{one.section, is_of_member ? std::string_view() : one.name}];
    const auto add = [&](std::string_view origin) {
      for (const std::string_view before : {" of ", "the leader "})
        if (origin.contains(before)) origin.remove_prefix(origin.rfind(before) + before.size());
      of_item.emplace(origin, &one);
    };
    if (is_of_member) add(one.name);
    std::ranges::for_each(one.subjects, add);
    for (const auto& [origin, level] : one.extent) add(origin);
  }
  std::vector<std::vector<const Finding*>> problems;
  for (const KnownHost& host : hosts) {
    std::vector<const Finding*>& own = problems.emplace_back();
    for (const HostRecord& record : host.records) {
      const auto& of_item =
          named[{kSectionsOfRecords.at(std::to_underlying(record.kind)), record.item}];
      for (auto [each, end] = of_item.equal_range(record.id); each != end; ++each)
        if (!std::ranges::contains(own, each->second)) own.push_back(each->second);
    }
  }
  return problems;
}

}  // namespace conclave::console
