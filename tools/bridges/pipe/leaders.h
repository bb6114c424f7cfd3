#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "conclave/election/leader_cache.h"
#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"

namespace conclave::pipe_bridge {

// Answers `leader_view` from memory. The first request for an election starts watching it.
class LeaderViews {
 public:
  explicit LeaderViews(Calls& calls) : calls_(calls) {}

  // These handle `leader_view`, `copy_leader` and `close_leader`. The caller must send any error.
  Result<void> view(const Call& call, Request& request);
  Result<void> copy(const Call& call, Request& request);
  Result<void> close(const Call& call, Request& request);
  // Sends the event `copy` for each view that has changed. Call this regularly.
  void send_copies();

 private:
  using Key = std::pair<std::string, bool>;  // the election's name, and whether to read its state
  struct Followed {
    std::optional<LeaderCache> cache;
    bool is_loaded = false;
    LeaderView inherited;  // the last view of an earlier pipe process, for use during an outage
    std::string copy_name;
    Json copied;
  };

  static Key key_of(Request& request);
  void await_view(const Call& call, const Key& key, const std::optional<std::string>& seen,
                  const LeaderView& last);
  void note(Followed& followed, const LeaderView& view);

  Calls& calls_;
  std::map<Key, Followed> followed_;
};

// These handle `leader` and `publish`. On an error, the caller must send the reply.
Result<void> read_leader(Calls& calls, Call& call, Request& request);
Result<void> publish_state(Calls& calls, const Holds& holds, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
