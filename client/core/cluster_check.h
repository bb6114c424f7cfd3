#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/client/core/channel.h"
#include "conclave/store/store.h"
#include "conclave/store/timer.h"

namespace conclave::client {

// How to learn which member of which cluster is behind an endpoint, without a login: a token of one
// cluster is not valid in another. Every server answers a request for a watch with its header, even
// if it refuses the watch.
inline constexpr std::string_view kIdentityMethod = "/etcdserverpb.Watch/Watch";
std::string identity_request();
// Returns nullopt if the reply has no cluster id.
std::optional<ResponseHeader> identity_in(std::string_view reply);

// Whether `txn` has the form with which every recipe acquires: it puts a key on the condition that
// the key is absent, or on a condition about the keys around it. A transaction that also requires
// the create revision of an existing key comes from a holder or a waiter, and does not count.
bool is_acquisition(const Txn& txn);

// Keeps a client from acquiring anything while its endpoints belong to several clusters. Members
// that were installed or restored separately each serve as a cluster of their own, and a client
// that uses only one sees no sign of that.
//
// The check asks all endpoints for their cluster id at once, on temporary connections. A member
// without a Raft leader refuses the request, so a cluster counts only while it could grant a lock.
// With fewer than two endpoints, the check does nothing.
//
// Threads: the executor's tasks. Lifetime: the store and the factory must outlive it. Destroying it
// ends the acquisitions that wait, without a callback.
class ClusterCheck {
 public:
  // How long an acquisition waits for an endpoint that is silent.
  static constexpr Duration kPatience = std::chrono::milliseconds(100);
  // How long the cluster ids are cached. The short interval applies if an id is missing or differs.
  static constexpr Duration kInterval = std::chrono::seconds(10);
  static constexpr Duration kShortInterval = std::chrono::seconds(1);
  // A client that acquires nothing checks only in order to call `warn`. It first checks after this
  // delay, so that short commands pay nothing, and again whenever its cluster id changes. While an
  // endpoint does not respond, the check is repeated at growing intervals.
  static constexpr Duration kFirstDelay = std::chrono::seconds(1);
  static constexpr Duration kRetryPauseMax = std::chrono::minutes(10);

  // `warn` is optional. It gets a message each time the endpoints begin to disagree.
  ClusterCheck(Store& store, ChannelFactory& factory, std::function<void(const std::string&)> warn);

  // Forgets all answers.
  void set_endpoints(const std::vector<std::string>& endpoints);
  bool has_several_endpoints() const { return questions_.size() > 1; }

  // Starts the first check early, because an acquisition may follow. Later calls do nothing.
  void prepare();
  // Tells `done` whether an acquisition may be sent. It may call `done` before returning.
  // Errors: refused if this client has never been admitted, since its endpoints are probably wrong;
  // otherwise unavailable, so that a running program outlasts a restore.
  void admit(Instant deadline, Store::Done<void> done);

 private:
  struct Question {
    std::string endpoint;
    std::unique_ptr<Channel> channel{};
    std::unique_ptr<Stream> stream{};
    Instant asked_at{};
    std::uint64_t cluster_id = 0;  // 0: no answer
    bool is_silent = false;        // it has timed out, so acquisitions no longer wait for it
  };

  void tick();
  void ask_all();
  void ask(Question& question);
  void answered(Question& question, std::uint64_t cluster_id);
  std::size_t responses_of(std::uint64_t cluster_id) const;
  std::string difference() const;  // empty: all answers name the same cluster
  bool awaits_response() const;
  Result<void> verdict();
  void release();

  Store& store_;
  ChannelFactory& factory_;
  std::function<void(const std::string&)> warn_;
  std::vector<Question> questions_;
  std::vector<Store::Done<void>> waiting_;
  Instant asked_at_ = Instant::min();
  Instant last_acquisition_ = Instant::min();
  Instant timeout_ends_ = Instant::max();
  std::uint64_t checked_cluster_id_ = 0;  // the client's cluster id at the latest tick
  bool is_split_ = false;
  bool was_admitted_ = false;
  Duration retry_pause_{};
  Instant retry_at_{};
  Timer tick_timer_;
  Timer close_timer_;
  Timer timeout_timer_;
};

}  // namespace conclave::client
