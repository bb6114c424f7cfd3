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

namespace conclave::client {

// How to learn which member of which cluster is behind an endpoint, without a login: a token of one
// cluster is not valid in another. Every server answers a request for a watch with its header, even
// if it refuses the watch.
inline constexpr std::string_view kIdentityMethod = "/etcdserverpb.Watch/Watch";
std::string identity_request();
// nullopt: the reply names no cluster.
std::optional<ResponseHeader> identity_in(std::string_view reply);

// Finds out whether a client's endpoints belong to one cluster. Members that were restored
// separately each serve as a cluster of their own, and a client that uses only one sees no sign of
// that.
//
// It asks all endpoints at once, on connections that it closes again. It does so when the client
// has lived for kFirstDelay, so that short commands pay nothing, and again when another cluster has
// answered the client. While an endpoint gives no answer, it asks again at growing intervals.
//
// Threads: the executor's tasks. Lifetime: the store and the factory must outlive it.
class ClusterCheck {
 public:
  static constexpr Duration kFirstDelay = std::chrono::seconds(1);
  static constexpr Duration kInterval = std::chrono::seconds(10);
  static constexpr Duration kLongestRetryPause = std::chrono::minutes(10);

  // `warn` gets a line for people, once for each difference.
  ClusterCheck(Store& store, ChannelFactory& factory, const std::vector<std::string>& endpoints,
               std::function<void(const std::string&)> warn);
  ~ClusterCheck();

  ClusterCheck(const ClusterCheck&) = delete;
  ClusterCheck& operator=(const ClusterCheck&) = delete;

 private:
  struct Question {
    std::string endpoint;
    std::unique_ptr<Channel> channel{};
    std::unique_ptr<Stream> stream{};
    std::uint64_t cluster_id = 0;  // of the latest round; 0: no answer
  };

  void tick();
  void ask(Question& question);
  void answered(Question& question, std::uint64_t cluster_id);
  void close_channels(bool also_unanswered);

  Store& store_;
  ChannelFactory& factory_;
  std::function<void(const std::string&)> warn_;
  std::vector<Question> questions_;
  std::uint64_t checked_cluster_id_ = 0;  // that had answered the client before the latest round
  bool has_warned_ = false;               // since that cluster first answered
  Duration retry_pause_{};
  Instant retry_at_{};
  Executor::TimerId tick_timer_ = 0;
  Executor::TimerId close_timer_ = 0;
};

}  // namespace conclave::client
