#include <algorithm>
#include <tuple>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/utf8.h"
#include "conclave/console/reading/planned_absences.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {
namespace {

// Members are asked at slightly different moments, so a small lag means nothing.
constexpr std::uint64_t kNoticeableLag = 5'000;
constexpr std::int64_t kNoticeableSpacePercent = 80;
constexpr std::int64_t kCriticalSpacePercent = 95;
constexpr std::size_t kFindingBytesMax = 500;

// Only the operator knows which side has the right data, so advise taking snapshots of both.
std::string split_text(const MemberState::Split& split) {
  std::string text = "runs with other data than the rest of the cluster";
  if (split.own_revision != 0 && split.cluster_revision != 0) {
    text += formatted(" (its revision is {}, theirs is {})", split.own_revision,
                      split.cluster_revision);
  }
  return text +
         ". If a restore is under way, finish it. Otherwise, if they have started empty, only "
         "this member has the earlier data. Delete no data directory: stop the clients, save a "
         "snapshot of each side, and restore all members from the right one";
}

std::string unreachable_text(const MemberState& member) {
  if (!member.wrong_address.empty()) return "was not reached: " + member.wrong_address;
  if (!member.is_absent_founder) return "does not answer";
  return "has never told this cluster its address. If it is running with data, the others may "
         "have founded a second cluster: keep its data directory, and add its address to "
         "--endpoints";
}

std::vector<summary::Finding> member_findings(const MemberState& member,
                                              const ClusterState& cluster) {
  if (member.split) return {{true, "split", split_text(*member.split)}};
  if (member.role == MemberState::Role::unreachable) {
    return {{true, "unreachable", unreachable_text(member)}};
  }
  summary::Summary found;
  if (!member.knows_leader && cluster.has_leader) {
    found.problem("cut_off", "is cut off from the Raft leader");
  }
  for (const auto& [kind, text] : member.errors) {
    using enum client::MemberError::Kind;
    if (kind == no_space) found.problem("alarm", "is full (NOSPACE): the store takes no puts");
    if (kind == corrupt) found.problem("alarm", "has other data than the majority (CORRUPT)");
    if (kind == stalled) found.problem("stalled", "is " + text);
    if (kind == other) found.problem("alarm", text);
  }
  for (const std::string& warning : member.warnings)
    found.problem("warning", "warns that " + warning);
  if (member.lacking_revocations > 0) {
    found.problem(
        "revocation",
        formatted("lacks {} of the cluster's revocations, so it may accept a revoked certificate",
                  member.lacking_revocations));
  }
  if (member.lag >= kNoticeableLag) {
    found.notice("lagging", formatted("is {} entries behind", member.lag));
  }
  const std::int64_t percent =
      member.quota_bytes > 0 ? 100 * member.size_bytes / member.quota_bytes : 0;
  if (percent >= kNoticeableSpacePercent) {
    found.findings.push_back({percent >= kCriticalSpacePercent, "space",
                              formatted("has used {} % of its quota", percent)});
  }
  return found.findings;
}

std::vector<summary::Finding> findings_of_quorum(const StoreState& state) {
  summary::Summary found;
  const std::vector<MemberState>& members = state.cluster.members;
  const bool responses = std::ranges::any_of(
      members, [](const MemberState& one) { return one.role < MemberState::Role::unreachable; });
  if (state.error) {
    found.problem("unavailable", "cannot be read", state.error_since_ms);
  }
  if (responses && !state.cluster.has_leader) {
    found.problem("no_leader", "has no leader");
  }
  if (std::ranges::count(members, MemberState::Role::leader, &MemberState::role) > 1) {
    found.problem("several_leaders", "has more than one Raft leader");
  }
  if (const auto& foreign = state.cluster.foreign_endpoints; !foreign.empty()) {
    found.problem("split",
                  "is split, so two clients can hold the same lock: " + joined(foreign, ", ") +
                      (foreign.size() == 1 ? " is" : " are") + " not in the same cluster as " +
                      state.cluster.own_endpoint +
                      "; delete no data directory before you have a snapshot of each side");
  }
  if (!state.namespaces.empty()) {
    found.notice("namespaces", "has namespaces whose problems show only with --namespace: " +
                                   joined(state.namespaces, ", "));
  }
  return found.findings;
}

// Finds conditions that are harmless now, but will eventually stop the cluster or this client.
std::vector<summary::Finding> findings_of_age(const ClusterState& cluster) {
  // etcd before 3.6 does not tell its quota.
  constexpr std::int64_t kDefaultQuotaBytes = std::int64_t{2} << 30;
  summary::Summary found;
  const bool is_etcd = std::ranges::any_of(cluster.members, &MemberState::is_etcd);
  const bool fills_up =
      cluster.has_long_history && std::ranges::any_of(cluster.members, [](const MemberState& one) {
        return 4 * one.used_bytes >= (one.quota_bytes > 0 ? one.quota_bytes : kDefaultQuotaBytes);
      });
  // conclaved compacts by default, so report its history only if the store is filling up.
  if (fills_up || (is_etcd && cluster.was_never_compacted)) {
    found.findings.push_back(
        {fills_up && is_etcd, "uncompacted",
         std::string(cluster.was_never_compacted ? "has never been compacted"
                                                 : "keeps a long history") +
             ", and fills up unless its members run with --auto-compaction-retention, such as 1h"});
  }
  if (!cluster.certificate_warning.empty()) {
    found.problem("certificate", "will refuse this client: " + cluster.certificate_warning);
  }
  if (!cluster.ca_file_with_key.empty()) {
    found.problem("ca_key", "is at risk: this machine's CA file " +
                                printable(cluster.ca_file_with_key) +
                                " holds a private key; if that is the CA's key and the file was "
                                "handed out, replace the CA");
  }
  if (!cluster.stale_endpoints.empty()) {
    found.notice("stale_endpoint",
                 "does not answer at " + joined(cluster.stale_endpoints, ", ") +
                     "; if that member was replaced, give all clients the new endpoints");
  }
  return found.findings;
}

}  // namespace

std::vector<Finding> findings_of(const StoreState& state) {
  std::vector<Finding> all;
  const auto add = [&all](Section section, const std::string& name, summary::Finding finding) {
    if (finding.text.size() > kFindingBytesMax) {
      finding.text = as_utf8(std::string_view(finding.text).substr(0, kFindingBytesMax)) + "…";
    }
    all.push_back({std::move(finding), section, name});
  };
  for (const summary::Finding& finding : findings_of_quorum(state))
    add(Section::cluster, "", finding);
  for (const summary::Finding& finding : findings_of_age(state.cluster))
    add(Section::cluster, "", finding);
  for (const MemberState& member : state.cluster.members) {
    for (const summary::Finding& finding : member_findings(member, state.cluster)) {
      if (!is_replaced(finding, Section::cluster, member.name, state.left_drains))
        add(Section::cluster, member.name, finding);
    }
  }
  for (const RecipeSection& each : kRecipes) {
    for (const auto& [name, item] : state[each.section]) {
      for (const summary::Finding& finding : item.findings) {
        if (!is_replaced(finding, each.section, name, state.left_drains))
          add(each.section, name, finding);
      }
    }
  }
  for (const auto& [name, text] : state.bridges.stuck) {
    // The text before the colon names the host and the file. The cause after the colon may change.
    const std::string gateway = text.substr(0, text.find(": "));
    add(Section::services, name,
        {true,
         "stuck_gateway",
         "may get requests at drained instances: " + printable(text),
         0,
         {gateway}});
  }
  for (const auto& [name, listed] : state.bridges.missing) {
    const auto* const service = state.find<ServiceRecord>(Section::services, name);
    const auto missing =
        service == nullptr ? listed : registry::still_missing(listed, *service->view);
    if (missing.empty()) continue;
    add(Section::services, name, {true, "missing", "has " + registry::missing_text(missing)});
    for (const auto& [id, address] : missing) all.back().subjects.push_back(id);
  }
  for (const Finding& finding : state.left_drains) add(finding.section, finding.name, finding);
  // These are only notes: revisions have no timestamps, so the shutdown may be old and intended.
  for (const std::string& name : state.vanished.elections) {
    add(Section::elections, name, {false, "no_leader", "has no candidate any more"});
  }
  for (const std::string& name : state.vanished.services) {
    add(Section::services, name, {false, "no_instance", "has no instance any more"});
  }
  for (const auto& [item, why] : state.unreadable) {
    add(item.first, item.second, {true, Finding::kUnreadable, why});
  }
  for (const auto& [item, finding] : state.unknown) add(item.first, item.second, finding);
  apply_silences(state.silences, all);
  std::ranges::stable_sort(all, [](const Finding& one, const Finding& other) {
    return std::tie(other.is_problem, one.section, one.name) <
           std::tie(one.is_problem, other.section, other.name);
  });
  return all;
}

}  // namespace conclave::console
