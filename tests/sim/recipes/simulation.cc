#include "tests/sim/recipes/simulation.h"

#include <chrono>
#include <utility>

#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {

SimReport report_of_output(std::vector<std::string> violations, const std::string& output,
                           const std::vector<std::string>& messages) {
  SimReport report{std::move(violations)};
  if (!report.violations.empty()) report.violations[0] += "\n" + output;
  for (const std::string& message : messages) {
    if (output.find(message) != std::string::npos) ++report.counts[message];
  }
  return report;
}

void Simulation::fail(const std::string& what) {
  using namespace std::chrono_literals;
  const Duration since_start = world.now().time_since_epoch() - 1h;
  report.violations.push_back("at " + std::to_string(since_start / 1us) + " us: " + what);
}

void Simulation::advance(Duration length) {
  const Instant end = world.now() + length;
  while (!failed() && world.step(end)) check();
}

void Simulation::repeat(Duration shortest_pause, Duration longest_pause,
                        std::function<void()> action) {
  world.after(world.between(shortest_pause, longest_pause), [=, this, action = std::move(action)] {
    if (ending) return;
    action();
    repeat(shortest_pause, longest_pause, action);
  });
}

void Simulation::apply(Op op) {
  Txn txn;
  txn.success.push_back(std::move(op));
  static_cast<void>(server.store().txn(txn));
}

bool Simulation::back_up_or_restore(bool same_id) {
  if (!backup) {
    backup = server.store();
    return false;
  }
  restore_store(server, std::move(*backup), same_id);
  backup.reset();
  return true;
}

}  // namespace conclave::sim
