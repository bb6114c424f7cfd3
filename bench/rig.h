#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/bench/load/connection.h"
#include "conclave/bench/load/event_loop.h"
#include "conclave/bench/parameters.h"
#include "conclave/bench/server_cluster.h"

namespace conclave::bench {

inline constexpr std::string_view kRangePath = "/etcdserverpb.KV/Range";
inline constexpr std::string_view kPutPath = "/etcdserverpb.KV/Put";
inline constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";
inline constexpr std::string_view kCompactPath = "/etcdserverpb.KV/Compact";
inline constexpr std::string_view kWatchPath = "/etcdserverpb.Watch/Watch";
inline constexpr std::string_view kGrantPath = "/etcdserverpb.Lease/LeaseGrant";
inline constexpr std::string_view kKeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";
inline constexpr std::string_view kLeasesPath = "/etcdserverpb.Lease/LeaseLeases";
inline constexpr std::string_view kStatusPath = "/etcdserverpb.Maintenance/Status";

// The end of the range of all keys that begin with `prefix`, which must not end in '\xff'.
std::string end_of_prefix(std::string prefix);

// An error of the benchmark. `message` is a sentence for the person who runs it.
Error failure(std::string message);

// For a workload that starts other programs than the rig's servers.
struct Peers {
  std::filesystem::path bin_dir;    // has our programs
  std::filesystem::path peers_dir;  // may have the others'
  std::filesystem::path data_dir;
  std::optional<ServerProgram> etcd;  // the newest of those chosen; without one, no peer is run
  std::filesystem::path release_dir{};   // has the last release's programs; empty: it is left out
  std::vector<std::string> lock_rows{};  // as --rows has named them; empty: all
};

// The surroundings of a workload: a cluster of servers, an event loop, and connections to one
// member, which is the first unless aim_at() has chosen another.
class Rig {
 public:
  Rig(ServerCluster& servers, const Parameters& parameters, Peers peers = {})
      : servers_(servers), parameters_(parameters), peers_(std::move(peers)) {}

  // Waits until each member has answered a linearizable read.
  Result<void> wait_until_serving(std::chrono::seconds limit);
  // Chooses the member that later calls go to, and closes the connections to the former one.
  void aim_at(std::size_t member);
  // Later connections speak TLS.
  void use_tls() { access_.has_tls = true; }
  // Later connections send this token with each call.
  void use_token(const std::string& token) { access_.token = token; }
  // Opens connections until there are `count`.
  Result<void> connect(int count);
  // Closes all connections. The handlers of open calls are not called.
  void disconnect() { connections_.clear(); }

  EventLoop& loop() { return loop_; }
  ServerCluster& servers() { return servers_; }
  const Peers& peers() const { return peers_; }
  ServerProcess& server() { return servers_[aim_]; }
  const Parameters& parameters() const { return parameters_; }
  std::int64_t parameter(std::string_view name) const { return parameters_[name]; }
  Connection& connection(std::size_t index) { return *connections_[index % connections_.size()]; }

  // Makes one call on the first connection and waits for the answer. Not for measuring.
  template <class Reply, class Request>
  Result<Reply> call(std::string_view path, const Request& request) {
    return decode<Reply>(path, call_encoded(path, framed(request)));
  }
  // The same at any member, over a connection for this call alone.
  template <class Reply, class Request>
  Result<Reply> call_at(std::size_t member, std::string_view path, const Request& request,
                        std::chrono::seconds limit) {
    return decode<Reply>(path, call_encoded_at(member, path, framed(request), limit));
  }

  Result<std::int64_t> revision();
  // Counts the keys that begin with `prefix`, linearizably.
  Result<std::int64_t> count(const std::string& prefix);

 private:
  template <class Reply>
  static Result<Reply> decode(std::string_view path, const Result<std::string>& bytes) {
    if (!bytes) return bytes.error();
    Reply reply;
    if (!reply.ParseFromString(*bytes)) return failure(std::string(path) + ": not a message");
    return reply;
  }

  Result<void> wait_until_answered(TimePoint deadline);
  Result<std::string> call_encoded(std::string_view path, const std::string& framed_request);
  Result<std::string> call_encoded_at(std::size_t member, std::string_view path,
                                      const std::string& framed_request,
                                      std::chrono::seconds limit);

  ServerCluster& servers_;
  const Parameters& parameters_;
  Peers peers_;
  std::size_t aim_ = 0;
  Access access_;
  EventLoop loop_;
  std::vector<std::unique_ptr<Connection>> connections_;
};

// Closes the connections when it goes out of scope. Declare it after the handlers, which it
// protects from calls after their destruction.
class HangUp {
 public:
  explicit HangUp(Rig& rig) : rig_(rig) {}
  ~HangUp() { rig_.disconnect(); }
  HangUp(const HangUp&) = delete;
  HangUp& operator=(const HangUp&) = delete;

 private:
  Rig& rig_;
};

}  // namespace conclave::bench
