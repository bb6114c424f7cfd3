#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/semaphore/limit.h"
#include "conclave/session/queue.h"

namespace conclave {

// Ties a durable permit to one machine.
struct PermitPin {
  std::string machine{};  // the same for all permits of the machine; empty: not pinned
  std::string token{};    // never the same for two permits
};

// A holder of a permit, as others see it.
struct PermitHolder {
  // Names it for an operator: the id that it was given, or else a "+" and a number.
  std::string id{};
  std::string zone{};  // empty: none
  std::int64_t weight = 1;
  std::int64_t slot = 0;
  bool durable = false;
  std::int64_t deadline_ms = 0;  // by the wall clock, since 1970; 0: none
  bool overdue = false;          // as the store measures it; see PermitOptions::hold_for
  HolderInfo info{};             // since_ms: when it got the permit
  std::string key{};
  // Our wall clock minus info.since_ms.
  std::chrono::milliseconds age{};
  PermitPin pin{};
  bool broken = false;  // an operator is taking it away, and its weight still counts
};

struct PermitWaiter {
  int position = 1;  // by age; with zones, a younger one may come first
  std::string zone{};
  std::int64_t weight = 1;
  bool at_gate = false;  // it has advanced to the queue that all zones share
  std::string key{};
  HolderInfo info{};
  std::chrono::milliseconds age{};  // our wall clock minus the time when it began to wait
};

// A run that was not finished and has lost its holder. The next holder with its id takes it up,
// with its checkpoint.
struct UnfinishedRun {
  std::string id{};
  std::string reason{};
  HolderInfo info{};    // of its last holder
  bool paused = false;  // by Permit::release_paused(), so it has not failed
};

// A semaphore at one revision.
struct SemaphoreState {
  std::int64_t revision = 0;
  SemaphoreLimit limit{};
  bool frozen = false;
  std::string frozen_reason{};
  std::int64_t failures = 0;            // since an operator last cleared them
  std::vector<PermitHolder> holders{};  // by slot
  std::vector<PermitWaiter> queue{};    // the oldest first
  std::vector<UnfinishedRun> unfinished{};

  std::int64_t used() const;  // the sum of the holders' weights
};

}  // namespace conclave
