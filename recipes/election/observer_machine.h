#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/election.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/store/store.h"

namespace conclave::election {

struct Changed {
  LeaderChange change;
};
// The observer has stopped because the store refused its read or watch.
struct ObserverFailed {
  Error error;
};

// The machine that follows an election: follows all candidates and works out, after each revision,
// which of them leads. Only observers watch a whole name; contenders never do.
class ObserverMachine final : public machine::FollowingMachine<Changed, ObserverFailed> {
 public:
  ObserverMachine(std::string name, std::int64_t after);

  void start(Instant now) override;
  // For a user who does not fetch the changes: stops the watch until resume(), which goes on where
  // it stopped. If the store has compacted meanwhile, the next change has `gap` set.
  void pause();
  void resume();

  Instant timer() const { return follower_.timer(); }

 private:
  void take(Instant now, const machine::Loaded& loaded) override;
  void take(Instant now, const machine::Advanced& advanced) override;
  void take(Instant now, const machine::FollowFailed& failed) override;
  void add(const KeyValue& kv);
  void report(std::int64_t revision, bool gap);
  std::optional<Leader> leader() const;

  std::string prefix_;
  std::map<std::int64_t, Leader> candidates_;  // by create revision
  std::optional<Leader> reported_;
};

}  // namespace conclave::election
