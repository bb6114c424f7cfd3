#include "conclave/runner/rollout/group_survey.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/inspect/grants.h"
#include "conclave/rollout/rules/other_plans.h"
#include "conclave/runner/rollout/election_group.h"
#include "conclave/runner/rollout/member_survey.h"
#include "conclave/runner/rollout/own_address.h"
#include "conclave/session/paged_read.h"
#include "conclave/session/store_calls.h"

namespace conclave::runner {
namespace {

using rollout::Group;
using rollout::LocatedHost;
using std::ranges::contains;

constexpr std::int64_t kElectionPageKeys = 2000;

class GroupSurveyor {
 public:
  GroupSurveyor(Client& client, const RolloutHostOptions& host, std::stop_token stop)
      : client_(client), host_(host), stop_(std::move(stop)) {
    whole_host_ =
        LocatedHost::of(host.request.drain_host, own_hosts_, own_fingerprint(), own_containers());
    whole_host_.host_name = host.host_name;
  }

  Result<rollout::GroupSurvey> other_plans() {
    return read_other_plans().transform([this] { return survey_; });
  }

  Result<rollout::GroupSurvey> run(RegistrySurveyor& registry, bool is_poll) {
    Result<void> read = read_other_plans();
    if (read) read = registry.survey(client_, host_, is_poll, survey_);
    if (read && !drains()) {
      read = read_groups(/*with_health=*/false);
      if (!survey_.groups.empty()) survey_.warnings.clear();
    }
    // A host that does not drain and is in no group needs no second read.
    if (read && (drains() || !survey_.groups.empty())) read = read_groups(/*with_health=*/true);
    if (!read) return read.error();
    // Ignore the drains of rollouts that we may not read, as their upgrades may still be running.
    std::set<std::string> unread;
    const auto is_unread = [&](const rollout::Drain& drain) {
      if (!contains(read_rollouts_, drain.rollout)) unread.insert(drain.rollout);
      return unread.contains(drain.rollout);
    };
    std::erase_if(survey_.own_drains, is_unread);
    survey_.needs_all_guards =
        survey_.reboots() || !survey_.groups.empty() || !survey_.own_drains.empty() ||
        !std::ranges::all_of(survey_.services, &rollout::ServiceGroup::is_ample);
    for (rollout::ServiceGroup& service : survey_.services) {
      const bool is_last = service.serving.empty() && host_.drain_scope.covers(service.name);
      if (is_last) warn_of_outage("the service " + service.name);
      std::erase_if(service.drains, is_unread);
      if (read = drop_abandoned(service.drains); !read) return read.error();
    }
    for (const Group& group : survey_.groups) {
      if (group.cannot_spare_host()) warn_of_outage(group.text());
    }
    for (const std::string& name : unread) name_missing_permission(name);
    return survey_;
  }

 private:
  bool drains() const { return !host_.request.drain_host.empty(); }
  void warn_of_outage(const std::string& group) {
    survey_.warnings.push_back(group +
                               " has no machine to spare, so it may be down during this upgrade");
  }

  Result<void> read_other_plans() {
    survey_.reboot_mode = host_.reboots ? rollout::kAlwaysReboots : rollout::kNeverReboots;
    if (host_.reboots_if_needed) survey_.reboot_mode = rollout::kRebootsIfNeeded;
    return read_other_permits().and_then([this] { return read_own_runs(); });
  }

  Result<void> drop_abandoned(std::vector<rollout::Drain>& drains) {
    for (const rollout::Drain& drain : drains) {
      if (drain.has_instance || plans_.contains(drain.rollout)) continue;
      const auto plan = session::read(client_, {.key = drain.plan_key()});
      if (!plan) return plan.error();
      plans_[drain.rollout] = plan->kvs.empty() ? KeyValue{} : plan->kvs.front();
    }
    std::erase_if(drains, [this](const rollout::Drain& drain) {
      return plans_.contains(drain.rollout) && drain.is_abandoned(plans_.at(drain.rollout));
    });
    return {};
  }

  Result<void> read_groups(bool with_health) {
    survey_.groups.clear();
    const Result<void> read = survey_members(client_, whole_host_, with_health, stop_, survey_);
    return read ? read_elections() : read;
  }

  // Returns the names of the rollouts or elections below `root` that the user may read.
  Result<std::vector<std::string>> granted_names(const std::string& root) {
    const inspect::KeyRanges below{inspect::KeyRange::of_prefix(root)};
    const auto grants = inspect::read_grants(client_, below, {.stop = stop_});
    if (!grants && grants.error().code != Errc::permission_denied) return grants.error();
    std::vector<std::string> names;
    if (!grants) return names;
    for (const inspect::KeyRange& range : inspect::intersection(grants->reads, below)) {
      for (std::string from = range.begin; range.is_before_end(from);) {
        const auto first = session::read(
            client_, {.key = from, .range_end = range.end, .limit = 1, .keys_only = true});
        if (!first) return first.error();
        if (first->kvs.empty()) break;
        const std::string& key = first->kvs.front().key;
        const std::string item = key.substr(0, key.find('/', root.size()));
        names.push_back(rollout::Keys::id_in(root, item));
        from = prefix_end(item + "/");
      }
    }
    return names;
  }

  Result<void> read_other_permits() {
    const auto names = granted_names(std::string(roots::kRollouts));
    if (!names) return names.error();
    for (const std::string& name : *names) {
      if (name == host_.rollout) continue;
      const rollout::Keys keys(name);
      const auto read = session::read(client_, {keys.shared, prefix_end(keys.shared)});
      if (!read && read.error().code != Errc::permission_denied) return read.error();
      if (!read) continue;
      read_rollouts_.push_back(name);
      rollout::add_other_plan(keys, read->kvs, host_.request, survey_);
    }
    return {};
  }

  Result<void> read_own_runs() {
    for (const rollout::Holder& permit : survey_.other_permits) {
      if (!rollout::is_for_same_host(permit, host_.request)) continue;
      rollout::OtherRun& run = survey_.own_runs.emplace_back(rollout::OtherRun{permit});
      const auto read = session::read(
          client_, {.key = rollout::Keys::of(rollout::Keys(permit.rollout).reports, permit.id)});
      if (!read && read.error().code != Errc::permission_denied) return read.error();
      if (!read || read->kvs.empty()) continue;
      const KeyValue& kv = read->kvs.front();
      const auto phase = session::decode_record<rollout::HostReport>(session::Fields::of(kv.value));
      if (phase.token == permit.token) run = {permit, phase, kv.mod_revision};
    }
    return {};
  }

  Result<void> read_elections() {
    const std::string root(roots::kElections);
    Result<void> all = read_elections_below(root);
    if (all || all.error().code != Errc::permission_denied) return all;
    const auto names = granted_names(root);
    if (!names) return names.error();
    for (const std::string& name : *names) {
      Result<void> one = read_elections_below(election::Keys(name).root);
      if (!one && one.error().code != Errc::permission_denied) return one;
    }
    return {};
  }

  Result<void> read_elections_below(const std::string& prefix) {
    const std::string root(roots::kElections);
    std::map<std::string, std::vector<KeyValue>> elections;
    Result<void> read =
        session::read_in_pages(client_, prefix, kElectionPageKeys, [&](GetResult& page) {
          for (const KeyValue& kv : page.kvs) {
            elections[rollout::Keys::id_in(root, kv.key.substr(0, kv.key.find('/', root.size())))]
                .push_back(kv);
            if (const auto entry = election::Entry::decode(kv.value)) learn_name_of(*entry);
          }
          return true;
        });
    if (!read) return read;
    LocatedHost machine = whole_host_;
    // A --drain-host that is not a local address may name a part of the host, such as a container.
    // The drain then affects no other local candidate, so ignore the other candidates.
    if (drains() && !host_.drains_own_hosts && !contains(own_hosts_, machine.hosts.at(0))) {
      machine.fingerprint.clear();
    }
    for (const auto& [name, kvs] : elections) {
      Group group = election_group(name, kvs, machine);
      if (std::ranges::none_of(group.members, &Group::Member::is_own)) continue;
      for (const KeyValue& kv : kvs) {
        if (!drains() || !kv.key.starts_with(election::Keys(name).drains)) continue;
        for (rollout::Drain& drain : rollout::drains_in(kv)) {
          if (rollout::is_of_host(survey_.machine, drain.host, drain.fingerprint))
            survey_.own_drains.push_back(std::move(drain));
        }
      }
      survey_.groups.push_back(std::move(group));
    }
    return {};
  }

  // Notes the name in a candidate's VALUE if it resolves to one of the machine's addresses. To
  // limit DNS lookups, only candidates that have this host's name are checked.
  void learn_name_of(const election::Entry& entry) {
    if (entry.process.host != host_.host_name) return;
    const rollout::Location location = location_of(entry, /*is_shared=*/false);
    const std::string& name = location.host;
    // Skip a VALUE without a port, because it may not be a host name.
    if (!location.host_name.empty() || contains(whole_host_.hosts, name)) return;
    const auto is_own = [this](const auto& host) { return contains(whole_host_.hosts, host); };
    const std::vector<std::string> hosts = with_addresses(name);
    if (std::ranges::none_of(hosts, is_own)) return;
    whole_host_.hosts.push_back(name);
    // If the name also resolves to other addresses, it may belong to other machines too.
    if (!host_.drains_own_hosts || !std::ranges::all_of(hosts, is_own)) return;
    // Only a candidate in a container needs an alias to be drained.
    const bool is_from_here = entry.fingerprint == whole_host_.fingerprint;
    (is_from_here ? survey_.shared_names : survey_.aliases).push_back(name);
  }

  // A drain shows that another rollout exists, even if the user may not read that rollout.
  void name_missing_permission(const std::string& name) {
    survey_.warnings.push_back("to wait for the permits of the rollout " + name + ", " +
                               needed_permission("read", rollout::Keys(name).root));
  }

  Client& client_;
  const RolloutHostOptions& host_;
  std::stop_token stop_;
  const std::vector<std::string> own_hosts_ = own_hosts();
  // A reboot takes the whole machine down. So the checks of the cluster and the elections use all
  // of the machine's addresses, even if the host drains only one address, or none.
  LocatedHost whole_host_{};
  std::vector<std::string> read_rollouts_{host_.rollout};
  std::map<std::string, KeyValue> plans_{};  // the plans read so far, by rollout name
  rollout::GroupSurvey survey_{};
};

}  // namespace

Result<rollout::GroupSurvey> survey_groups(Client& client, const RolloutHostOptions& host,
                                           RegistrySurveyor& registry, bool is_poll,
                                           const std::stop_token& stop) {
  const session::ScopedCallLimit limit(std::nullopt, stop);
  return GroupSurveyor(client, host, stop).run(registry, is_poll);
}

Result<rollout::GroupSurvey> survey_other_plans(Client& client, const RolloutHostOptions& host,
                                                const std::stop_token& stop) {
  const session::ScopedCallLimit limit(std::nullopt, stop);
  return GroupSurveyor(client, host, stop).other_plans();
}

}  // namespace conclave::runner
