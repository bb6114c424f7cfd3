#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "conclave/election/leader_cache.h"
#include "conclave/machine/prefix_follower.h"

namespace conclave::election {

// Follows an election's queue and its state, which lie in two ranges. They need not be at the same
// revision, because a state names its term.
class LeaderCacheMachine {
 public:
  using Action = std::variant<machine::SendGet, machine::StartWatch, machine::StopWatch>;

  // `key_namespace` only serves to name a missing right in full.
  LeaderCacheMachine(const std::string& name, bool with_state, std::string_view key_namespace);

  void start(Instant now);
  void on_cluster(Instant now, std::uint64_t cluster_id);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_watch(Instant now, machine::WatchId id, const WatchNotice& notice);
  void on_timer(Instant now);
  std::vector<Action> take_actions();
  Instant timer() const;

  // As of the last take_actions(). Without further input, the view is stale from stale_at() on.
  LeaderView view() const;
  Instant stale_at() const;

 private:
  struct Range {
    machine::PrefixFollower follower;
    std::map<std::string, KeyValue> keys{};
    bool is_loaded = false;
    bool is_watching = false;
  };

  bool lacks_right_to_state() const;

  std::string name_;
  std::string key_namespace_;
  // The queue, and the state if it is wanted. The index is a watch's id, and a request's last bit.
  std::vector<Range> ranges_;
};

}  // namespace conclave::election
