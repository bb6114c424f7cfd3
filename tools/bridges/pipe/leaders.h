#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "conclave/election/leader_cache.h"
#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"

namespace conclave::pipe_bridge {

// Answers `leader_view` from memory. An election is followed from the first request for it on.
class LeaderViews {
 public:
  explicit LeaderViews(Calls& calls) : calls_(calls) {}

  // The operations `leader_view`, `copy_leader` and `close_leader`. After an error the call has yet
  // to be answered.
  Result<void> view(const Call& call, Request& request);
  Result<void> copy(const Call& call, Request& request);
  Result<void> close(const Call& call, Request& request);
  // Call it regularly. It sends the event `copy` for each view that has changed.
  void send_copies();

 private:
  using Key = std::pair<std::string, bool>;  // the election's name, and whether the state is wanted
  struct Followed {
    std::optional<LeaderCache> cache;
    bool is_loaded = false;
    LeaderView inherited;  // from an earlier process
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

// The operations `leader` and `publish`. After an error the call has yet to be answered.
Result<void> read_leader(Calls& calls, Call& call, Request& request);
Result<void> publish_state(Calls& calls, const Holds& holds, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
