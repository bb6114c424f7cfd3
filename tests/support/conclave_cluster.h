#pragma once

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/client.h"
#include "conclave/client/raw.h"

#include "tests/support/member_network.h"
#include "tests/support/process.h"

namespace conclave::test {

// Real conclaved processes on free ports of this machine, with their data in a temporary directory.
// Tests can kill, pause, continue, damage and restart each member, and add and remove members.
//
// Caveats: call it only from the thread that created it, because the member processes end with that
// thread. Continue a paused member before you wait for it.
class ConclaveCluster {
 public:
  struct Timers {
    int heartbeat_ms = 100;
    int election_ms = 1000;
  };

  enum class Start { at_once, later };

  // `network` must outlive the cluster. With Start::later the test starts each member itself with
  // start(), for instance after it has put data into its directory.
  explicit ConclaveCluster(std::size_t members, Timers timers = {100, 1000},
                           MemberNetwork* network = nullptr, Start begin = Start::at_once)
      : timers_(timers), network_(network != nullptr ? network : &direct_network_) {
    for (std::size_t i = 0; i < members; ++i) members_.push_back(new_member());
    for (const Member& member : members_) add_to_list(member);
    for (Member& member : members_) member.initial_cluster = initial_cluster_;
    for (std::size_t i = 0; i < members_.size() && begin == Start::at_once; ++i) start(i);
    admin_.emplace(*Client::connect({.endpoints = endpoints()}));
  }

  std::size_t size() const { return members_.size(); }
  const std::string& endpoint(std::size_t index) const { return members_.at(index).endpoint; }
  std::vector<std::string> endpoints() const {
    std::vector<std::string> out;
    for (const Member& member : members_) out.push_back(member.endpoint);
    return out;
  }
  const std::string& name(std::size_t index) const { return members_.at(index).name; }
  const std::string& peer_url(std::size_t index) const { return members_.at(index).peer_url; }
  const std::string& initial_cluster() const { return initial_cluster_; }
  std::filesystem::path data_dir(std::size_t index) const {
    return directory_.path() / members_.at(index).name;
  }
  // The whole output of a member, over all its runs.
  std::string log(std::size_t index) const {
    return members_.at(index).process ? members_.at(index).process->output() : "";
  }
  // The last output of all members, for failure messages.
  std::string recent_output() const {
    constexpr std::size_t kBytes = 1500;
    std::string words;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      const std::string all = log(i);
      words +=
          "-- " + members_[i].name + "\n" + all.substr(all.size() - std::min(all.size(), kBytes));
    }
    return words;
  }
  bool says(std::size_t index, const std::string& text) const {
    return log(index).find(text) != std::string::npos;
  }
  Client& client() { return *admin_; }
  // From now on the cluster is asked as this user.
  void ask_as(const std::string& user, const std::string& password) {
    admin_.emplace(
        *Client::connect({.endpoints = endpoints(), .user = user, .password = password}));
  }

  // Starts a member. With another `token` it belongs to another cluster.
  void start(std::size_t index, const std::string& token = "conclave-cluster") {
    Member& member = members_.at(index);
    member.process.reset();
    std::vector<std::string> words = network_->command_prefix(index);
    for (const std::string& word : command(member, token)) words.push_back(word);
    words.insert(words.end(), additional_flags_.begin(), additional_flags_.end());
    member.process =
        std::make_unique<Process>(std::move(words), directory_.path() / (member.name + ".log"));
    member.paused = member.killed = false;
    network_->started(index, member.process->pid());
  }
  // Later starts of the member run the `conclaved` in this folder.
  void use_programs(std::size_t index, const std::string& folder) {
    members_.at(index).programs = folder;
  }
  // Sets additional flags for all later starts.
  void add_flags(std::vector<std::string> flags) { additional_flags_ = std::move(flags); }
  void kill(std::size_t index) {
    members_.at(index).process->kill(SIGKILL);
    members_.at(index).process->wait();
    members_.at(index).killed = true;
  }
  // Stops a member with SIGTERM and returns its exit status.
  int terminate(std::size_t index) {
    members_.at(index).process->kill(SIGTERM);
    const int status = members_.at(index).process->wait();
    members_.at(index).killed = true;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }
  void pause(std::size_t index) {
    if (!members_.at(index).paused) members_.at(index).process->pause();
    members_.at(index).paused = true;
  }
  void resume(std::size_t index) {
    members_.at(index).process->kill(SIGCONT);
    members_.at(index).paused = false;
  }
  void wipe(std::size_t index) { std::filesystem::remove_all(data_dir(index)); }
  bool runs(std::size_t index) {
    Member& member = members_.at(index);
    return member.process && !member.paused && !member.process->poll();
  }
  // The member's status as waitpid() reports it, if it has ended.
  std::optional<int> ended(std::size_t index) { return members_.at(index).process->poll(); }

  template <class Response, class Request>
  Result<Response> ask(std::size_t index, const char* method, const Request& request,
                       std::chrono::milliseconds timeout = std::chrono::seconds(2)) {
    const Result<std::string> reply =
        RawClient(*admin_).call_at(endpoint(index), method, request.SerializeAsString(),
                                   CallKind::write, {.timeout = timeout});
    if (!reply) return reply.error();
    Response response;
    if (!response.ParseFromString(*reply)) return Error{Errc::corrupt, "no such response"};
    return response;
  }
  Result<etcdserverpb::StatusResponse> status(std::size_t index) {
    return ask<etcdserverpb::StatusResponse>(index, "/etcdserverpb.Maintenance/Status",
                                             etcdserverpb::StatusRequest());
  }
  Result<etcdserverpb::DefragmentResponse> defragment(std::size_t index) {
    return ask<etcdserverpb::DefragmentResponse>(index, "/etcdserverpb.Maintenance/Defragment",
                                                 etcdserverpb::DefragmentRequest());
  }
  Result<etcdserverpb::RangeResponse> read(std::size_t index, bool serializable,
                                           std::chrono::milliseconds timeout) {
    etcdserverpb::RangeRequest request;
    request.set_key("any");
    request.set_serializable(serializable);
    return ask<etcdserverpb::RangeResponse>(index, "/etcdserverpb.KV/Range", request, timeout);
  }

  // The member that considers itself the leader; if there are several, the one with the latest
  // term.
  std::optional<std::size_t> leader() {
    std::optional<std::size_t> found;
    std::uint64_t term = 0;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (!runs(i)) continue;
      const auto told = status(i);
      if (!told || told->leader() == 0 || told->leader() != told->header().member_id()) continue;
      if (told->raftterm() < term) continue;
      found = i;
      term = told->raftterm();
    }
    return found;
  }
  // Waits until every member that was not killed answers a read that needs a leader. A member that
  // ended by itself never does, so the wait then fails.
  bool wait_until_ready(std::chrono::milliseconds limit = std::chrono::seconds(30)) {
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (members_[i].killed) continue;
      const auto answers = [&] { return read(i, false, std::chrono::seconds(1)).has_value(); };
      if (!wait_until(answers, limit)) return false;
    }
    return true;
  }
  // Waits for a leader and returns it.
  std::size_t wait_for_leader() {
    std::optional<std::size_t> found;
    wait_until([&] { return (found = leader()).has_value(); });
    CONCLAVE_CHECK(found.has_value(), "nobody leads");
    return *found;
  }
  std::size_t wait_for_follower() { return (wait_for_leader() + 1) % members_.size(); }

  // Waits until all members that are neither killed nor paused have the same keys and history at
  // the newest revision. A member that ended by itself never has. No client may write meanwhile.
  bool wait_until_equal(std::chrono::milliseconds limit = std::chrono::seconds(30)) {
    return wait_until(
        [this] {
          std::set<std::pair<std::int64_t, std::uint32_t>> hashes;
          for (std::size_t i = 0; i < members_.size(); ++i) {
            if (members_[i].killed || members_[i].paused) continue;
            const auto hash = ask<etcdserverpb::HashKVResponse>(
                i, "/etcdserverpb.Maintenance/HashKV", etcdserverpb::HashKVRequest());
            if (!hash) return false;
            hashes.emplace(hash->header().revision(), hash->hash());
          }
          return hashes.size() == 1;
        },
        limit);
  }

  // Adds a member to the cluster and starts its process; returns its index.
  Result<std::size_t> add(bool learner) {
    members_.push_back(new_member());
    const std::size_t index = members_.size() - 1;
    add_to_list(members_.back());
    if (Result<void> added = enter(index, learner); !added) return added.error();
    start(index);
    return index;
  }
  // Adds the member to the membership under its addresses, so that its next start joins the
  // cluster.
  Result<void> enter(std::size_t index, bool learner) {
    Member& member = members_.at(index);
    etcdserverpb::MemberAddRequest request;
    request.add_peerurls(member.peer_url);
    request.set_islearner(learner);
    const auto added =
        change<etcdserverpb::MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", request);
    if (!added) return added.error();
    member.id = added->member().id();
    member.joins = true;
    member.initial_cluster = initial_cluster_;
    return {};
  }
  // Tells the cluster a new peer address for the member, which listens there from its next start
  // on.
  Result<void> move(std::size_t index) {
    Member& member = members_.at(index);
    const auto told = status(index);
    if (!told) return told.error();
    const std::string former = member.peer_url;
    const std::uint16_t port = fresh_port();
    member.listen_peer_url = "http://" + network_->host(index) + ":" + std::to_string(port);
    member.peer_url = member.listen_peer_url;
    const auto at = member.initial_cluster.find(former);
    member.initial_cluster.replace(at, former.size(), member.peer_url);
    etcdserverpb::MemberUpdateRequest request;
    request.set_id(told->header().member_id());
    request.add_peerurls(member.peer_url);
    const auto done =
        change<etcdserverpb::MemberUpdateResponse>("/etcdserverpb.Cluster/MemberUpdate", request);
    return done ? Result<void>() : done.error();
  }
  // Transfers leadership to the member and waits until it leads. Returns false if that does not
  // happen.
  bool make_leader(std::size_t index) {
    return wait_until([&] {
      const std::size_t now = wait_for_leader();
      const auto told = status(index);
      if (now == index || !told) return now == index;
      etcdserverpb::MoveLeaderRequest request;
      request.set_targetid(told->header().member_id());
      static_cast<void>(ask<etcdserverpb::MoveLeaderResponse>(
          now, "/etcdserverpb.Maintenance/MoveLeader", request));
      return false;
    });
  }
  Result<void> promote(std::size_t index) {
    etcdserverpb::MemberPromoteRequest request;
    request.set_id(members_.at(index).id);
    const auto done =
        change<etcdserverpb::MemberPromoteResponse>("/etcdserverpb.Cluster/MemberPromote", request);
    return done ? Result<void>() : done.error();
  }
  Result<void> remove(std::uint64_t id) {
    etcdserverpb::MemberRemoveRequest request;
    request.set_id(id);
    const auto done =
        change<etcdserverpb::MemberRemoveResponse>("/etcdserverpb.Cluster/MemberRemove", request);
    return done ? Result<void>() : done.error();
  }

 private:
  struct Member {
    std::string name;
    std::string endpoint;
    std::string listen_peer_url;
    std::string peer_url;  // the URL that it advertises
    std::string initial_cluster;
    std::string programs = CONCLAVE_BIN_DIR;
    bool joins = false;
    std::uint64_t id = 0;  // set if it was added later
    bool paused = false;
    bool killed = false;
    std::unique_ptr<Process> process;
  };

  std::vector<std::string> command(const Member& member, const std::string& token) const {
    return {
        member.programs + "/conclaved",
        "--name",
        member.name,
        "--data-dir",
        (directory_.path() / member.name).string(),
        "--listen-client-urls",
        "http://" + member.endpoint,
        "--listen-peer-urls",
        member.listen_peer_url,
        "--initial-advertise-peer-urls",
        member.peer_url,
        "--initial-cluster",
        member.initial_cluster,
        "--initial-cluster-state",
        member.joins ? "existing" : "new",
        "--initial-cluster-token",
        token,
        "--heartbeat-interval",
        std::to_string(timers_.heartbeat_ms),
        "--election-timeout",
        std::to_string(timers_.election_ms),
    };
  }
  Member new_member() {
    const std::string host = network_->host(members_.size());
    const std::uint16_t peer_port = fresh_port();
    Member member;
    member.name = "m" + std::to_string(made_++);
    member.endpoint = host + ":" + std::to_string(fresh_port());
    member.listen_peer_url = "http://" + host + ":" + std::to_string(peer_port);
    member.peer_url = "http://" + host + ":" + std::to_string(network_->add(peer_port));
    return member;
  }
  std::uint16_t fresh_port() {
    while (true) {
      const std::uint16_t port = free_port();
      if (ports_.insert(port).second) return port;
    }
  }
  void add_to_list(const Member& member) {
    if (!initial_cluster_.empty()) initial_cluster_ += ",";
    initial_cluster_ += member.name + "=" + member.peer_url;
  }
  // Changes the membership. Retries while the cluster calls itself unhealthy, because members count
  // as healthy only after five seconds of contact.
  template <class Response, class Request>
  Result<Response> change(const char* method, const Request& request) {
    Result<std::string> reply = Error{Errc::timed_out, "not asked"};
    const auto answered = [&] {
      reply = RawClient(*admin_).call(method, request.SerializeAsString(), CallKind::write);
      return reply || reply.error().message != "etcdserver: unhealthy cluster";
    };
    wait_until(answered, std::chrono::seconds(8));
    if (!reply) return reply.error();
    Response response;
    if (!response.ParseFromString(*reply)) return Error{Errc::corrupt, "no such response"};
    return response;
  }

  const Timers timers_;
  MemberNetwork direct_network_;
  MemberNetwork* const network_;
  TempDir directory_;
  int made_ = 0;
  std::set<std::uint16_t> ports_;
  std::string initial_cluster_;
  std::vector<std::string> additional_flags_;
  std::vector<Member> members_;
  std::optional<Client> admin_;
};

}  // namespace conclave::test
