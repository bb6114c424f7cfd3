#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "conclave/client/core/caller.h"
#include "conclave/client/core/connections.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/client/core/renewer.h"
#include "conclave/client/core/watch_hub.h"
#include "conclave/store/executor.h"

namespace conclave::client {

// Finds the endpoint that would answer a busy writer soonest. A write through the wrong member
// costs up to two more round trips: to that member, and from there to the Raft leader.
//
// A follower has to forward each write, so the Raft leader is better if it is about as near. But a
// follower that is much nearer takes writes at least as fast, and answers a lock's reads sooner. So
// an endpoint's cost is its round trip, doubled for a follower. The probes are reads that a member
// answers alone: they risk no write of the user's, and their times do not depend on the load.
// A client that seldom writes sends no probe, and stays where it is. So does a client whose watches
// cannot move along, because only its calls and renewals would notice that their member hangs.
// Learned endpoints are only a reserve, so they get no probe.
//
// Threads: the executor's tasks.
class EndpointProbe {
 public:
  // A client is busy if it makes this many writes within this time.
  static constexpr int kBusyWrites = 8;
  static constexpr Duration kBusyTime = std::chrono::seconds(2);
  // The minimum time between two rounds of probes. The Raft leader may have changed by then.
  static constexpr Duration kPause = std::chrono::seconds(30);
  // After an endpoint has failed, the client does not return to it for this long.
  static constexpr Duration kAvoidTime = std::chrono::minutes(10);
  // Probes per endpoint and round. The fastest probe counts, since the first must also connect.
  static constexpr int kProbes = 5;

  EndpointProbe(Executor& executor, Endpoints& endpoints, Connections& connections, Caller& caller,
                Renewer& renewer, WatchHub& watches);

  void note_write();

 private:
  struct Candidate {
    std::unique_ptr<Channel> channel;  // only during a round, and not for the current endpoint
    Duration cost{};                   // Duration::max(): a probe has failed
    Instant avoid_until = Instant::min();
  };

  void ask(Endpoints::Index index, std::string_view method, std::string request,
           Channel::UnaryDone done);
  void probe(Endpoints::Index index, int number);
  void ask_for_leader(Endpoints::Index index);
  void finish(Endpoints::Index index, Duration cost);
  void conclude();

  Executor* executor_;
  Endpoints* endpoints_;
  Connections* connections_;
  Caller* caller_;
  Renewer* renewer_;
  WatchHub* watches_;
  int writes_ = 0;  // since counting_since_
  Instant counting_since_ = Instant::min();
  Instant next_round_ = Instant::min();
  std::map<Endpoints::Index, Candidate> candidates_;  // the given endpoints
  std::size_t unfinished_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
