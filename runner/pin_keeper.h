#pragma once

#include <functional>
#include <string>
#include <utility>

#include "conclave/machine/driver.h"
#include "conclave/runner/pin_machine.h"

namespace conclave::runner {

// Runs a PinMachine on a store. No call blocks. Threads and lifetime: as in machine/driver.h.
class PinKeeper final : public machine::Driver<PinKeeper> {
 public:
  using Sink = std::function<void(PinFact)>;

  PinKeeper(Store& store, PinMachine machine, Sink sink)
      : Driver(store), machine_(std::move(machine)), sink_(std::move(sink)) {}

  void start() {
    machine_.start(present());
    run();
  }
  void set_checkpoint(std::string bytes) { machine_.set_checkpoint(present(), std::move(bytes)); }
  void finish(RunResult result) {
    machine_.finish(present(), std::move(result));
    run();
  }
  using Driver::stop;

 private:
  friend Driver;
  PinMachine& machine() { return machine_; }
  session::Moment present() const {
    return {executor().now(), Instant::max(), executor().wall_clock_ms()};
  }
  void report(PinFact fact) { sink_(std::move(fact)); }

  PinMachine machine_;
  Sink sink_;
};

}  // namespace conclave::runner
