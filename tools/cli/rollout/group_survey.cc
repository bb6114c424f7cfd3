#include "conclave/cli/rollout/group_survey.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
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

// A member that is further behind in the log is still catching up.
constexpr std::uint64_t kHealthyMemberLag = 5000;
// etcd takes 128 compares in a transaction by default.
constexpr std::size_t kMostGuardedRollouts = 96;

class GroupSurveyor {
 public:
  GroupSurveyor(Client& client, const runner::RolloutHostOptions& host, std::stop_token stop)
      : client_(client), host_(host), stop_(std::move(stop)) {
    if (const auto named = registry::checked_host(host.request.drain_host)) own_.push_back(*named);
  }

  Result<rollout::GroupSurvey> run() {
    Result<void> read = read_groups(/*with_health=*/false);
    // Most hosts have no group, and need nothing more.
    if (read && survey_.groups.empty()) return survey_;
    if (read) read = read_other_permits();
    if (read) read = read_groups(/*with_health=*/true);
    if (!read) return read.error();
    return survey_;
  }

 private:
  bool is_own(const std::string& host) const { return std::ranges::count(own_, host) > 0; }
  bool has_own(const std::vector<std::string>& hosts) const {
    return std::ranges::any_of(hosts, [this](const std::string& host) { return is_own(host); });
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

  Result<void> read_members(bool with_health) {
    const auto list = client::call<api::MemberListCall>(client_, {}, {.stop = stop_});
    if (!list) return machine::is_transient(list.error().code) ? list.error() : Result<void>();
    Group group;
    std::vector<std::uint64_t> ids;
    for (const etcdserverpb::Member& member : list->members()) {
      if (member.islearner()) continue;
      const std::vector<std::string> hosts = hosts_of(member, list->members_size() == 1);
      group.members.push_back(
          {.name = member.name().empty() ? hex(member.id()) : printable(member.name()),
           .hosts = hosts,
           .is_own = has_own(hosts)});
      ids.push_back(member.id());
    }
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
      learn_own_name(kv);
    }
    const runner::OwnMachine machine{host_.host_name,
                                     [this](const std::string& host) { return is_own(host); }};
    for (const auto& [name, kvs] : elections) {
      Group group = runner::election_group(name, kvs, machine);
      if (std::ranges::none_of(group.members, &Group::Member::is_own)) continue;
      survey_.groups.push_back(std::move(group));
    }
    return {};
  }

  // A site may have many candidates, so only the names of those with this host name are looked up.
  void learn_own_name(const KeyValue& kv) {
    const std::optional<election::Entry> entry = election::Entry::decode(kv.value);
    if (!entry || entry->process.host != host_.host_name) return;
    const Result<HostPort> address = parse_host_port(entry->process.label);
    if (!address) return;
    const std::string host = registry::canonical_host(address->host);
    if (!is_own(host) && has_own(resolved(host))) own_.push_back(host);
  }

  Client& client_;
  const runner::RolloutHostOptions& host_;
  std::stop_token stop_;
  std::vector<std::string> own_ = runner::own_hosts();
  std::map<std::string, std::vector<std::string>> resolved_{};
  rollout::GroupSurvey survey_{};
};

}  // namespace

Result<rollout::GroupSurvey> survey_groups(Client& client, const runner::RolloutHostOptions& host,
                                           const std::stop_token& stop) {
  return GroupSurveyor(client, host, stop).run();
}

}  // namespace conclave::cli
