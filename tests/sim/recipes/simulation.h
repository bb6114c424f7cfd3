#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/support/simulated/model_client.h"
#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

// What a run has found.
struct SimReport {
  std::vector<std::string> violations{};
  // How often each kind of event has happened, which proves that the run has tested something.
  std::map<std::string, int> counts{};
};

// The report of a run that prints messages: it counts each of `messages` that `output` has, and
// adds the output to the first violation.
SimReport report_of_output(std::vector<std::string> violations, const std::string& output,
                           const std::vector<std::string>& messages);

// The base of each simulation on a model of the store. A simulation adds its processes and its
// faults, and lets time pass; its checker calls fail() when a promise is broken. Everything is
// drawn from the seed, so a run repeats exactly, as long as the compiler is the same.
class Simulation {
 public:
  explicit Simulation(std::uint64_t seed) : world(seed), server(world) {}
  virtual ~Simulation() = default;
  Simulation(const Simulation&) = delete;
  Simulation& operator=(const Simulation&) = delete;

  // Records a violation, with the time.
  void fail(const std::string& what);
  bool failed() const { return !report.violations.empty(); }
  void count(const std::string& what) { ++report.counts[what]; }

  // Runs the world's events for `length`. It stops at the first violation, since later ones are
  // mostly its consequences.
  void advance(Duration length);
  // Calls `action` after each pause of a random length, until `ending` is set.
  void repeat(Duration shortest_pause, Duration longest_pause, std::function<void()> action);
  std::uint64_t below(std::uint64_t end) { return world.random().below(end); }
  template <class Container>
  auto& any_of(Container& container) {
    return *std::next(container.begin(), static_cast<std::ptrdiff_t>(below(container.size())));
  }

  // What an operator does to the store directly.
  void apply(Op op);
  void compact() { server.store().compact(server.store().revision()); }
  // Takes a backup, or restores the one that the last call took. Returns whether it has restored.
  bool back_up_or_restore(bool same_id);

  World world;
  ModelServer server;
  SimReport report;
  bool ending = false;  // the faults are over, and processes begin nothing new
  std::optional<ModelStore> backup;

 private:
  // Called after each event of the world.
  virtual void check() {}
};

}  // namespace conclave::sim
