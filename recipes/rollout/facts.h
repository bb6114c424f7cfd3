#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <variant>

#include "conclave/machine/driver.h"
#include "conclave/rollout/rollout.h"

namespace conclave::rollout {

// What the machines of a rollout get and report, and what runs them. machine/driver.h explains
// machines.

struct Present {
  Instant now;
  std::int64_t wall_ms = 0;
};

// Why the host waits; comes when that changes.
struct Waiting {
  RolloutRefusal refusal;
};
// A line for people.
struct Note {
  std::string text;
};
// The machine does nothing more. That of a KeepMachine has no permit.
struct Ended {
  Result<RolloutAdmission> answer;
};
using Fact = std::variant<Waiting, Note, Ended>;

// Runs a machine on a store. No call blocks. Threads and lifetime: as in machine/driver.h.
template <class Machine>
class MachineHost final : public machine::Driver<MachineHost<Machine>> {
 public:
  MachineHost(Store& store, Machine driven, std::function<void(Fact)> sink)
      : Base(store), machine_(std::move(driven)), sink_(std::move(sink)) {}

  void start() {
    machine_.start(present());
    this->run();
  }
  // The machine ends soon. `cancelled`: otherwise its time is up.
  void give_up(bool cancelled) {
    machine_.give_up(present(), cancelled);
    this->run();
  }

 private:
  using Base = machine::Driver<MachineHost>;
  friend Base;
  Machine& machine() { return machine_; }
  Present present() const { return {this->executor().now(), this->executor().wall_clock_ms()}; }
  void report(Fact fact) {
    if (std::holds_alternative<Ended>(fact)) this->stop();
    sink_(std::move(fact));
  }

  Machine machine_;
  std::function<void(Fact)> sink_;
};

}  // namespace conclave::rollout
