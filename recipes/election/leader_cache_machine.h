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

// Watches two key ranges: an election's queue, and the leader's published state. The two need not
// be read at the same revision, because the stored state says which term it belongs to.
class LeaderCacheMachine {
 public:
  using Action = std::variant<machine::SendGet, machine::StartWatch, machine::StopWatch>;

  // `key_namespace` is used only to show the full key in the error about a missing permission.
  LeaderCacheMachine(const std::string& name, bool with_state, std::string_view key_namespace);

  void start(Instant now);
  void on_cluster(Instant now, std::uint64_t cluster_id);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& response);
  void on_watch(Instant now, machine::WatchId id, const WatchNotice& notice);
  void on_timer(Instant now);
  std::vector<Action> take_actions();
  Instant timer() const;

  LeaderView view() const;   // call take_actions() first, which applies the received changes
  Instant stale_at() const;  // when view() becomes stale unless the store responds again

 private:
  struct Range {
    machine::PrefixFollower follower;
    std::map<std::string, KeyValue> keys{};
    bool is_loaded = false;
    bool is_watching = false;
  };

  bool lacks_permission_to_state() const;

  std::string name_;
  std::string key_namespace_;
  // ranges_[0] is the election's queue. With `with_state`, ranges_[1] is the leader's state key. To
  // route responses, we use the index as the watch id and as the lowest bit of each request id.
  std::vector<Range> ranges_;
};

}  // namespace conclave::election
