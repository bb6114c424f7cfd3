#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/auth/signed_tokens.h"
#include "conclave/base/result.h"
#include "conclave/front/connections/driven.h"
#include "conclave/front/request_handler.h"
#include "conclave/transport/links.h"

namespace conclave::server {

using front::Driven;
using front::RequestHandler;
using front::SnapshotPieces;
using front::WatchSink;
using front::WatchStream;

// The most that NodeOptions::max_request_bytes may be.
inline constexpr std::uint64_t kHighestRequestLimitBytes = std::uint64_t{1} << 30;

// Lets the program around a node give a meaning to the names of roles. Each function may be empty.
// They are called on the thread that drives the node, and must not block.
struct RoleHooks {
  // Gets the names of all roles: before the node opens a port, and after each change of the
  // accounts, before that change is answered.
  std::function<void(const std::vector<std::string>& roles)> on_roles{};
  // Gets each call that adds or deletes a role. The client gets the message of an error.
  std::function<Result<void>(const api::AnyCall& call)> check_change{};
};

struct NodeOptions {
  std::string name = "default";
  std::string data_dir;                  // made if absent, with mode 0700
  std::string wal_dir;                   // directory for a new member's log; empty: in data_dir
  std::vector<std::string> client_urls;  // advertised to clients
  std::vector<std::string> peer_urls;    // advertised to other members
  // Those of client_urls in which "localhost" stands for a wildcard address.
  std::vector<std::string> wildcard_client_urls;
  // The members of the new cluster, or of the cluster to join, including this one. Empty: this
  // member is a cluster of one, and opens no port for others unless listen_peer_urls is set.
  struct InitialMember {
    std::string name;
    std::vector<std::string> peer_urls;
  };
  std::vector<InitialMember> initial_cluster;
  bool joins = false;  // the cluster exists, and this member was added to it
  // A member without data asks the others whether to found the cluster, to recover or to wait; see
  // replica/membership/empty_start.h. Needs `pre_vote`.
  bool is_state_auto = false;
  bool initial_auth = false;  // see replica::Options
  // Why a new member cannot start with these options. A member that has data ignores it.
  std::optional<Error> bootstrap_error;
  // The other members are lost for good, so this one continues as a cluster of one with its data.
  // Later starts with the same option ignore it, since members may have been added meanwhile.
  bool force_new_cluster = false;
  std::vector<std::string> listen_peer_urls;
  bool listens_only_for_others = false;  // open the peer port only once there is a second member
  tls::Files peer_tls;
  bool pre_vote = true;
  bool strict_reconfig_check = true;
  std::size_t max_learners = 1;
  std::chrono::milliseconds corrupt_check_interval{0};  // see replica::Options; zero: never
  bool initial_corrupt_check = false;
  std::string cluster_token = "conclave-cluster";  // part of what makes the cluster's id
  std::chrono::milliseconds heartbeat_interval{100};
  std::chrono::milliseconds election_timeout{1000};
  std::uint64_t quota_bytes = std::uint64_t{2} << 30;
  std::uint64_t max_request_bytes = 1572864;
  std::uint64_t max_txn_operations = 128;
  std::size_t max_watch_streams = 100000;
  std::size_t max_watchers_per_stream = 100000;
  // Automatic compaction removes history that is older than this. Zero: none is removed.
  std::chrono::seconds history_retention{3600};
  bool history_yields_to_quota = true;  // keep less history as the store fills up
  std::int64_t history_revisions = 0;   // keep only this many revisions; zero: no such limit
  std::chrono::milliseconds watch_progress_interval{std::chrono::minutes(10)};
  std::size_t max_waiting_requests = 100000;
  int bcrypt_cost = 10;  // of new passwords; each step doubles the time to check one
  std::chrono::milliseconds token_time_to_live{std::chrono::minutes(5)};  // while it is not used
  std::shared_ptr<const auth::SignedTokens> signed_tokens;  // instead of random tokens
  // Called with messages for the operator, on any thread. Must not block. May be empty.
  std::function<void(const std::string&)> notice;
  // The same for routine events, which need no action. If it is empty, `notice` gets them.
  std::function<void(const std::string&)> news;
  // Node::start() calls this many times a second, on its own thread, while it waits for other
  // members. `reason` is for the operator; an empty one means that there is nothing new to say.
  // If the function returns false, the start ends with Errc::cancelled. Must not block. May be
  // empty.
  std::function<bool(const std::string& reason)> keeps_waiting;
  RoleHooks role_hooks;
};

// One running member. The replica runs on a core thread, or on the thread of a front that drives
// it; log and store have a thread each. A node opens no port for clients: that is the front's part,
// see front/front.h.
//
// Lifetime: when stop() returns, the `done` of every request has run, and every watch sink is
// closed.
//
// Failure: a failed write or sync stops the node for good. Requests then end with Refusal::stopped,
// and `on_failure` is called once with the reason, on a thread of the node, from which stop() must
// not be called. The process goes on.
class Node : public RequestHandler, public Driven {
 public:
  using OnFailure = std::function<void(const Error&)>;

  // Blocks until the stored state is loaded. A member without data may also wait for the others,
  // without a limit; see NodeOptions::keeps_waiting.
  //
  // Errors, each with the path and what to do: Errc::io (the directory cannot be made or written),
  // Errc::unavailable (another process has it open), Errc::refused (it is of a member that was
  // removed, or of a later version), Errc::corrupt (stored bytes are damaged or missing, and no
  // other member has answered to replace them).
  static Result<std::unique_ptr<Node>> start(NodeOptions options, OnFailure on_failure);

  // Refuses new requests, while those under way are still answered. A leader hands its leadership
  // over. Does not block. Call it before closing the front; stop() does the same.
  virtual void begin_stop() = 0;

  // Refuses new requests with Refusal::stopped, answers the proposed ones, makes the store and the
  // log durable, and ends the threads. Blocks. Calling it again does nothing; the destructor calls
  // it.
  virtual void stop() = 0;

  // True once this member knows a leader and has applied an entry of that leader's term. A learner
  // that the leader will promote by itself is ready only after that promotion.
  virtual bool is_ready() const = 0;
};

}  // namespace conclave::server
