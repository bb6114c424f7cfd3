#include "conclave/cli/rollout/group_survey.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/os/fingerprint.h"
#include "conclave/base/text/display.h"
#include "conclave/client/api_call.h"
#include "conclave/console/reading/store_reading.h"
#include "conclave/registry/host_match.h"
#include "conclave/runner/permit/election_group.h"
#include "conclave/runner/permit/own_address.h"
#include "conclave/session/store_calls.h"

namespace conclave::cli {
namespace {

using rollout::Group;
using rollout::KnownMachine;
using rollout::Location;
using rollout::Match;

// A member that is further behind in the log is still catching up.
constexpr std::uint64_t kHealthyMemberLag = 5000;
// etcd takes 128 compares in a transaction by default.
constexpr std::size_t kMostGuardedRollouts = 96;
// A member that does not answer delays each admission by this long.
constexpr std::chrono::milliseconds kFingerprintTimeout(1000);

bool has_item(const std::vector<std::string>& list, const std::string& item) {
  return std::ranges::count(list, item) > 0;
}

// Whether a connection to `host` stays on the machine that opens it.
bool leads_to_asker(const std::string& host) {
  return host.starts_with("127.") || host == "::1" || host == "localhost" || host == "0.0.0.0" ||
         host == "::";
}

std::string first_label(const std::string& host) {
  return registry::canonical_host(host.substr(0, host.find('.')));
}

class GroupSurveyor {
 public:
  GroupSurveyor(Client& client, const runner::RolloutHostOptions& host, std::stop_token stop)
      : client_(client), host_(host), stop_(std::move(stop)) {
    const RolloutRequest& request = host.request;
    survey_.machine =
        KnownMachine::of(request.drain_host, request.drain_aliases, request.fingerprint, {});
    whole_machine_ = KnownMachine::of(request.drain_host, own_hosts_, own_fingerprint(), {});
    whole_machine_.host_name = host.host_name;
  }

  Result<rollout::GroupSurvey> run() {
    Result<void> read;
    if (!drains()) {
      read = read_groups(/*with_health=*/false);
      // Most hosts have no group, and need nothing more.
      if (read && survey_.groups.empty()) return survey_;
    }
    if (read) read = read_other_permits();
    if (read && drains()) read = read_services();
    if (read) read = read_groups(/*with_health=*/true);
    if (!read) return read.error();
    if (survey_.groups.empty() && survey_.services.empty()) survey_.guards.clear();
    for (const Group& group : survey_.groups) {
      if (group.cannot_spare_host()) warn_of_outage(group.text());
    }
    return survey_;
  }

 private:
  bool drains() const { return !host_.request.drain_host.empty(); }
  void warn_of_outage(const std::string& group) {
    survey_.warnings.push_back(group +
                               " has no machine to spare, so it may be down during this upgrade");
  }
  const std::vector<std::string>& resolved(const std::string& host) {
    std::vector<std::string>& hosts = resolved_[host];
    if (hosts.empty()) hosts = runner::with_addresses(host);
    return hosts;
  }

  Result<void> read_groups(bool with_health) {
    survey_.groups.clear();
    const Result<void> read = read_members(with_health);
    return read ? read_elections() : read;
  }

  // The names of the items below a recipe's root that the user's roles name.
  Result<std::vector<std::string>> granted_names(const std::string& root) {
    const auto rights = console::read_rights(client_, {.prefixes = {root}}, stop_);
    if (!rights && rights.error().code != Errc::permission_denied) return rights.error();
    std::vector<std::string> names;
    for (const console::KeyRange& range : rights ? rights->reads : console::KeyRanges()) {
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
      if (read) read_rollouts_.push_back(name);
      if (!read || read->kvs.empty()) continue;
      std::int64_t tally_revision = 0;
      for (const KeyValue& kv : read->kvs) {
        if (kv.key == keys.tally) tally_revision = kv.mod_revision;
        if (!kv.key.starts_with(keys.holders)) continue;
        survey_.other_permits.push_back(
            rollout::Holder::decode(rollout::Keys::id_in(keys.holders, kv.key), kv.value, 0));
      }
      if (survey_.guards.size() < kMostGuardedRollouts) {
        survey_.guards.push_back(modified_at(keys.tally, tally_revision));
      }
    }
    return {};
  }

  // Members of a real cluster may all advertise the loopback address to their clients.
  std::vector<std::string> hosts_of(const etcdserverpb::Member& member, bool is_alone) {
    std::vector<std::string> hosts;
    const auto add = [&](const std::string& url, bool may_be_loopback) {
      const Result<HostPort> address = parse_host_port(url.substr(url.rfind('/') + 1));
      if (!address) return;
      for (const std::string& host : resolved(registry::canonical_host(address->host))) {
        if (may_be_loopback || !host.starts_with("127.")) hosts.push_back(host);
      }
    };
    for (const std::string& url : member.peerurls()) add(url, !is_alone);
    for (const std::string& url : member.clienturls()) add(url, false);
    return hosts;
  }

  // The addresses settle it if they name exactly one member. A cluster on loopback addresses is on
  // one machine anyway. Otherwise the members are asked for their fingerprints. A member that has
  // none, or does not answer, is recognized if it is named after its host.
  void find_own_members(Group& group, const std::vector<std::uint64_t>& ids) {
    std::vector<Match> matches;
    bool is_on_loopback = true;
    for (const Group::Member& member : group.members) {
      Match& best = matches.emplace_back(Match::no);
      for (const std::string& host : member.hosts) {
        best = std::max(best, match(whole_machine_, {.host = host}));
        is_on_loopback = is_on_loopback && leads_to_asker(host);
      }
    }
    group.mark_own(matches);
    if (is_on_loopback) return;
    for (Group::Member& member : group.members) {
      member.hosts.push_back(registry::canonical_host(member.name));
    }
    if (std::ranges::count(matches, Match::yes) == 1) return;
    if (!fingerprints_)
      fingerprints_ = console::read_fingerprints(client_, {kFingerprintTimeout, stop_});
    const KnownMachine machine{.fingerprint = whole_machine_.fingerprint,
                               .host_name = first_label(host_.host_name)};
    std::vector<Match> identified;
    for (std::size_t i = 0; i < ids.size(); ++i) {
      identified.push_back(match(machine, {.origin = {.fingerprint = (*fingerprints_)[ids[i]]},
                                           .is_writer = true,
                                           .host_name = first_label(group.members[i].name)}));
    }
    const bool has_address = std::ranges::count(matches, Match::yes) > 0;
    if (!has_address || std::ranges::count(identified, Match::yes) > 0) group.mark_own(identified);
  }

  Result<void> read_members(bool with_health) {
    const auto list = client::call<api::MemberListCall>(client_, {}, {.stop = stop_});
    if (!list) return machine::is_transient(list.error().code) ? list.error() : Result<void>();
    Group group;
    std::vector<std::uint64_t> ids;
    for (const etcdserverpb::Member& member : list->members()) {
      if (member.islearner()) continue;
      group.members.push_back(
          {.name = member.name().empty() ? hex(member.id()) : printable(member.name()),
           .hosts = hosts_of(member, list->members_size() == 1)});
      ids.push_back(member.id());
    }
    find_own_members(group, ids);
    if (std::ranges::none_of(group.members, &Group::Member::is_own)) return {};
    group.needed = (std::ssize(group.members) / 2) + 1;
    if (with_health) read_health(group, ids);
    survey_.groups.push_back(std::move(group));
    return {};
  }

  void read_health(Group& group, const std::vector<std::uint64_t>& ids) {
    const console::ClusterState cluster = console::read_cluster(client_, {}, stop_);
    for (std::size_t i = 0; i < ids.size(); ++i) {
      const auto state = std::ranges::find(cluster.members, ids[i], &console::MemberState::id);
      if (state == cluster.members.end()) continue;
      Group::Member& member = group.members[i];
      member.is_down =
          state->role == console::MemberState::Role::unreachable || !state->knows_leader;
      member.is_healthy =
          !member.is_down && state->errors.empty() && state->lag <= kHealthyMemberLag;
    }
    // The store has just answered, so it has a majority. This host cannot see all of that.
    if (std::ranges::count(group.members, false, &Group::Member::is_down) < group.needed) {
      for (Group::Member& member : group.members) member.is_down = false;
    }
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
    const auto read = session::read(client_, {prefix, prefix_end(prefix)});
    if (!read) return read.error();
    const std::string root(roots::kElections);
    std::map<std::string, std::vector<KeyValue>> elections;
    for (const KeyValue& kv : read->kvs) {
      elections[rollout::Keys::id_in(root, kv.key.substr(0, kv.key.find('/', root.size())))]
          .push_back(kv);
      const std::optional<election::Entry> entry = election::Entry::decode(kv.value);
      if (!entry || entry->process.host != host_.host_name) continue;
      // A VALUE without a port need not be a name at all.
      const Location location = runner::location_of(*entry, /*is_shared=*/false);
      if (location.host_name.empty()) learn_alias(location.host);
    }
    KnownMachine machine = whole_machine_;
    // A --drain-host that is not among the machine's addresses may stand for a part of it, such as
    // a container. The drain then moves no other candidate, so no other one counts here.
    if (drains() && !host_.drains_own_hosts && !has_item(own_hosts_, machine.hosts.at(0))) {
      machine.fingerprint.clear();
    }
    for (const auto& [name, kvs] : elections) {
      Group group = runner::election_group(name, kvs, machine);
      if (std::ranges::none_of(group.members, &Group::Member::is_own)) continue;
      survey_.groups.push_back(std::move(group));
    }
    return {};
  }

  // Notes `name` as one of the machine's if it resolves to one of its addresses. A site has many
  // names, so the callers pass only those that are likely to be this machine's.
  void learn_alias(const std::string& name) {
    if (has_item(whole_machine_.hosts, name)) return;
    const auto is_own = [this](const std::string& host) {
      return has_item(whole_machine_.hosts, host);
    };
    const std::vector<std::string>& hosts = resolved(name);
    if (std::ranges::none_of(hosts, is_own)) return;
    whole_machine_.hosts.push_back(name);
    // A name with further addresses may stand for the instances of other machines too.
    if (!host_.drains_own_hosts || !std::ranges::all_of(hosts, is_own)) return;
    survey_.aliases.push_back(name);
    survey_.machine.hosts.push_back(name);
  }

  // Looks up the name of an instance that this machine has registered, or that resembles its own.
  void learn_name_of(const KeyValue& kv) {
    const registry::EntryName name = registry::parse_key(kv.key).value_or(registry::EntryName());
    const Location instance = name.id.empty() ? Location() : Location::of_instance(name, kv);
    if (instance.host.empty()) return;
    KnownMachine& machine = survey_.machine;
    const bool is_from_here =
        !machine.fingerprint.empty() && instance.origin.fingerprint == machine.fingerprint;
    if (!is_from_here && first_label(instance.host) != first_label(host_.host_name)) return;
    if (match(machine, instance) != Match::yes) learn_alias(instance.host);
    if (!is_from_here || match(machine, instance) == Match::yes) return;
    const std::vector<std::string>& hosts = resolved(instance.host);
    const auto leads_here = [&](const std::string& host) {
      return host != instance.host &&
             (!runner::is_foreign_host(host) || rollout::may_be_forwarded(host, machine.hosts));
    };
    if (std::ranges::any_of(hosts, leads_here)) {
      machine.shared_names.push_back(instance.host);
      survey_.shared_names.push_back(instance.host);
      return;
    }
    survey_.warnings.push_back(
        name.service + "/" + name.id + " is not drained, because its address " + instance.host +
        " seems to be another machine's; if it is this machine's, add --drain-host " +
        instance.host + ", and otherwise register it with the metadata external=true");
  }

  // A drain shows that another rollout exists, even if the user may not read that rollout.
  void name_missing_right(const rollout::ServiceGroup& service) {
    const auto unread = std::ranges::find_if(service.drains, [this](const rollout::Drain& drain) {
      return !has_item(read_rollouts_, drain.rollout);
    });
    if (unread == service.drains.end()) return;
    survey_.warnings.back() += "; to wait for the permits of the rollout " + unread->rollout +
                               ", the user needs: conclave role grant-permission ROLE read " +
                               shell_word(rollout::Keys(unread->rollout).root) + " --prefix";
  }

  // One request reads the whole registry, however large it is. If the user lacks the right to it,
  // the drain names that right.
  Result<void> read_services() {
    const std::string prefix = registry::registry_prefix();
    const auto read = session::read(client_, {prefix, prefix_end(prefix)});
    if (!read) return read.error().code == Errc::permission_denied ? Result<void>() : read.error();
    if (host_.drains_own_hosts) {
      for (const KeyValue& kv : read->kvs) learn_name_of(kv);
    }
    survey_.services = rollout::service_groups(read->kvs, survey_.machine);
    for (const rollout::ServiceGroup& service : survey_.services) {
      if (!service.serving.empty()) continue;
      warn_of_outage("the service " + service.name);
      name_missing_right(service);
    }
    return {};
  }

  Client& client_;
  const runner::RolloutHostOptions& host_;
  std::stop_token stop_;
  const std::vector<std::string> own_hosts_ = runner::own_hosts();
  // A reboot takes everything on the machine down. So for the cluster and the elections, the
  // machine has all its addresses, also if the host drains only one of them, or nothing.
  KnownMachine whole_machine_{};
  std::vector<std::string> read_rollouts_{host_.rollout};
  std::map<std::string, std::vector<std::string>> resolved_{};
  std::optional<std::map<std::uint64_t, std::string>> fingerprints_{};  // by member id
  rollout::GroupSurvey survey_{};
};

}  // namespace

Result<rollout::GroupSurvey> survey_groups(Client& client, const runner::RolloutHostOptions& host,
                                           const std::stop_token& stop) {
  return GroupSurveyor(client, host, stop).run();
}

}  // namespace conclave::cli
