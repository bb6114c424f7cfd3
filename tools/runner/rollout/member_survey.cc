#include "conclave/runner/rollout/member_survey.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/url.h"
#include "conclave/client/api_call.h"
#include "conclave/inspect/cluster_reading.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/location/name_finder.h"
#include "conclave/runner/rollout/own_address.h"
#include "conclave/session/store_calls.h"

namespace conclave::runner {
namespace {

// A member that is further behind in the log is still catching up.
constexpr std::uint64_t kHealthyMemberLag = 5000;
constexpr std::chrono::milliseconds kFingerprintTimeout(1000);

Result<HostPort> address_in_url(const std::string& url) {
  return parse_host_port(url.substr(url.rfind('/') + 1));
}

// Members of a real cluster may all advertise the loopback address to their clients.
std::vector<std::string> hosts_of_member(const etcdserverpb::Member& member, bool is_alone) {
  std::map<std::string, bool> may_be_loopback;  // by name
  for (const std::string& url : member.clienturls()) {
    if (const auto address = address_in_url(url)) may_be_loopback[address->host] = false;
  }
  for (const std::string& url : member.peerurls()) {
    if (const auto address = address_in_url(url)) may_be_loopback[address->host] = !is_alone;
  }
  std::vector<std::string> hosts;
  for (const auto& [name, may] : may_be_loopback) {
    for (std::string& host : with_addresses(registry::canonical_host(name))) {
      if (may || !is_loopback(host)) hosts.push_back(std::move(host));
    }
  }
  return hosts;
}

class MemberSurveyor {
 public:
  MemberSurveyor(Client& client, const rollout::LocatedHost& machine, std::stop_token stop,
                 etcdserverpb::MemberListResponse list)
      : client_(client), machine_(machine), stop_(std::move(stop)), list_(std::move(list)) {
    for (const etcdserverpb::Member& member : list_.members()) {
      if (member.islearner()) continue;
      group_.members.push_back(
          {.name = member.name().empty() ? hex(member.id()) : printable(member.name()),
           .hosts = hosts_of_member(member, list_.members_size() == 1)});
      ids_.push_back(member.id());
    }
    group_.needed = (std::ssize(group_.members) / 2) + 1;
  }

  void run(bool with_health, rollout::GroupSurvey& survey) {
    find_own_members();
    if (std::ranges::any_of(group_.members, &rollout::Group::Member::is_own)) {
      if (with_health) read_health();
      survey.groups.push_back(std::move(group_));
    } else if (may_run_member_) {
      survey.warnings.emplace_back(
          "a member's peer port listens on this machine, but no member says that it runs here, so "
          "the cluster is not protected; if one does, name it after its host");
    }
  }

 private:
  using Match = rollout::Match;

  // Marks the members that run on this host. The addresses decide if exactly one member matches, or
  // if all addresses are loopback. Otherwise the members are queried. A dead member delays the
  // query, so it is made only if this host seems to run a member.
  void find_own_members() {
    std::vector<Match> matches;
    bool is_on_loopback = true;
    for (const rollout::Group::Member& member : group_.members) {
      Match& best = matches.emplace_back(Match::no);
      for (const std::string& host : member.hosts) {
        best = std::max(best, match(machine_, {.host = host}));
        is_on_loopback = is_on_loopback && (is_loopback(host) || is_wildcard_host(host));
      }
    }
    group_.mark_own(matches);
    if (is_on_loopback) return;
    for (rollout::Group::Member& member : group_.members) {
      member.hosts.push_back(registry::canonical_host(member.name));
    }
    const auto by_address = std::ranges::count(matches, Match::yes);
    if (by_address == 1) return;
    const std::vector<Match> identified = identify_members(by_address > 1 || has_peer_port());
    is_forwarded_ = by_address == 0;
    if (is_forwarded_ || std::ranges::contains(identified, Match::yes)) {
      group_.mark_own(identified);
    }
  }

  bool has_peer_port() const {
    const std::set<std::uint16_t> ports = listening_ports();
    for (const etcdserverpb::Member& member : list_.members()) {
      for (const std::string& url : member.peerurls()) {
        const Result<HostPort> address = address_in_url(url);
        if (address && ports.contains(address->port)) return true;
      }
    }
    return false;
  }

  // Returns the members' client URLs, each with this host's addresses in place of its host.
  std::vector<std::string> local_endpoints() const {
    std::vector<std::string> hosts = own_addresses();
    hosts.emplace_back("127.0.0.1");
    std::set<std::string> endpoints;
    for (const etcdserverpb::Member& member : list_.members()) {
      for (const std::string& url : member.clienturls()) {
        const Result<HostPort> address = address_in_url(url);
        if (!address) continue;
        for (const std::string& host : hosts) {
          endpoints.insert(url.substr(0, url.rfind('/') + 1) +
                           Url{"", host, address->port}.address());
        }
      }
    }
    return {endpoints.begin(), endpoints.end()};
  }

  // Returns the members whose fingerprint is this host's. If there is none, returns the only member
  // that responds at a local address. This finds etcd, and containers with published ports. The
  // advertised addresses are tried last, for certificates that name no local address.
  std::vector<std::uint64_t> ask_members() {
    const auto ask = [this](const std::vector<std::string>& endpoints) {
      return inspect::read_fingerprints(client_, list_.header().cluster_id(), endpoints,
                                        {kFingerprintTimeout, stop_});
    };
    const auto on_own_network = [this](const std::map<std::uint64_t, std::string>& responses) {
      std::vector<std::uint64_t> ids;
      for (const auto& [id, fingerprint] : responses) {
        if (rollout::is_same_network(fingerprint, machine_.fingerprint)) ids.push_back(id);
      }
      return ids;
    };
    const auto local = ask(local_endpoints());
    std::vector<std::uint64_t> own = on_own_network(local);
    if (!own.empty()) return own;
    std::vector<std::string> endpoints = client_.options().endpoints;
    for (const etcdserverpb::Member& member : list_.members()) {
      endpoints.append_range(member.clienturls());
    }
    own = on_own_network(ask(endpoints));
    if (own.empty() && local.size() == 1) own.push_back(local.begin()->first);
    return own;
  }

  // As a last resort, a member is recognized by having the same name as its host.
  std::vector<Match> identify_members(bool asks) {
    const std::vector<std::uint64_t> own = asks ? ask_members() : std::vector<std::uint64_t>();
    may_run_member_ = asks && own.empty();
    const rollout::LocatedHost named{.host_name = rollout::first_label(machine_.host_name)};
    std::vector<Match> matches;
    for (std::size_t i = 0; i < ids_.size(); ++i) {
      const rollout::Location location{.host_name = rollout::first_label(group_.members[i].name)};
      matches.push_back(std::ranges::contains(own, ids_[i]) ? Match::yes : match(named, location));
    }
    return matches;
  }

  void read_health() {
    const inspect::ClusterState cluster = inspect::read_cluster(client_, {}, stop_);
    for (std::size_t i = 0; i < ids_.size(); ++i) {
      const auto state = std::ranges::find(cluster.members, ids_[i], &inspect::MemberState::id);
      if (state == cluster.members.end()) continue;
      rollout::Group::Member& member = group_.members[i];
      const bool is_silent = state->role == inspect::MemberState::Role::unreachable;
      // Behind some routers, a host cannot reach its own outside address.
      if (is_silent && member.is_own && is_forwarded_) continue;
      member.is_down = is_silent || !state->knows_leader;
      member.is_healthy =
          !member.is_down && state->errors.empty() && state->lag <= kHealthyMemberLag;
    }
    // The store has just responded, so it has a quorum. This host merely cannot reach all members.
    if (std::ranges::count(group_.members, false, &rollout::Group::Member::is_down) <
        group_.needed) {
      for (rollout::Group::Member& member : group_.members) member.is_down = false;
    }
  }

  Client& client_;
  const rollout::LocatedHost& machine_;
  std::stop_token stop_;
  const etcdserverpb::MemberListResponse list_;
  rollout::Group group_{};
  std::vector<std::uint64_t> ids_{};  // of group_.members
  bool is_forwarded_ = false;         // No member advertises an address of this host.
  bool may_run_member_ = false;       // The members were asked, and none has been found here.
};

}  // namespace

Result<void> survey_members(Client& client, const rollout::LocatedHost& machine, bool with_health,
                            const std::stop_token& stop, rollout::GroupSurvey& survey) {
  auto list = client::call<api::MemberListCall>(client, {}, {.stop = stop});
  if (!list) return machine::is_transient(list.error().code) ? list.error() : Result<void>();
  MemberSurveyor(client, machine, stop, *std::move(list)).run(with_health, survey);
  return {};
}

}  // namespace conclave::runner
