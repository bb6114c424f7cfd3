#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/election.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/store/store.h"

namespace conclave::election {

using machine::SendGet;
using machine::StartWatch;
using machine::StopWatch;

struct Changed {
  LeaderChange change;
};
// The observer has stopped because the store refused its read or watch.
struct ObserverFailed {
  Error error;
};
using ObserverAction = std::variant<SendGet, StartWatch, StopWatch, Changed, ObserverFailed>;

// The machine that follows an election: follows all candidates and works out, after each revision,
// which of them leads. Only observers watch a whole name; contenders never do.
class ObserverMachine {
 public:
  ObserverMachine(std::string name, std::int64_t after);

  void start(Instant now);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_timer(Instant now);
  // For a user who does not fetch the changes: stops the watch until resume(), which goes on where
  // it stopped. If the store has compacted meanwhile, the next change has `gap` set.
  void pause();
  void resume();

  std::vector<ObserverAction> take_actions();
  Instant timer() const { return follower_.timer(); }

 private:
  void take_updates();
  void take(machine::Loaded loaded);
  void take(const machine::Advanced& advanced);
  void take(machine::FollowFailed failed);
  void add(const KeyValue& kv);
  void report(std::int64_t revision, bool gap);
  std::optional<Leader> leader() const;

  std::string prefix_;
  machine::PrefixFollower follower_;
  std::map<std::int64_t, Leader> candidates_;  // by create revision
  std::optional<Leader> reported_;
  std::vector<ObserverAction> actions_;
};

}  // namespace conclave::election
