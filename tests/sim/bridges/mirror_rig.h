#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "conclave/mirror/copier.h"

#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

using Texts = std::map<std::string, std::string>;

// A store as a mirror finds it, with the link that leads there.
struct MirrorSide {
  ModelServer& server;
  Instant full_until{};  // a directory has no store that could tell
  double bytes_per_s = 1e9;
  std::size_t request_bytes_max = 1'572'864;
  std::size_t operations_max = 128;
  std::uint64_t lost_of_1000 = 0;  // requests, and as many answers
  std::size_t bytes = 0;           // that have gone over the link

  ModelStore& store() const { return server.store(); }
  // For this long it takes deletes, but no puts.
  void fill(Duration length);
  bool is_full() const { return server.world().now() < full_until; }
  // Names are without the prefix "p/".
  void put(const std::string& name, const std::string& value, LeaseId lease = 0);
  void erase(const std::string& name);
  // A write outside the prefix.
  void advance(int revisions = 1);
  Texts texts() const;
};

// A real mirror of the prefix "p/", on two models of a store and virtual time. A blocking call lets
// the world's events happen until its answer is due.
class MirrorRig : public Simulation, public mirror::Process {
 public:
  explicit MirrorRig(std::uint64_t seed = 1) : Simulation(seed) {}

  ModelServer target_server{world};
  MirrorSide source{server};
  MirrorSide target{target_server};
  std::filesystem::path directory{};  // if not empty, it is the target
  // The mirror's two prefixes. copy() and MirrorSide's functions see only the keys below "p/".
  std::string prefix = "p/";
  std::string dest_prefix = "p/";
  std::string said{};
  // Gets the copy before and after each of the mirror's writes.
  std::function<void(const Texts&, const Texts&)> on_write{};

  // Runs a new mirror until it ends, or gets a signal after `time`.
  Result<void> run(Duration time, bool once = false, bool replaces = false);
  Result<void> run_once(bool replaces = false) {
    return run(std::chrono::hours(1), true, replaces);
  }
  // Lets time pass, signal or not.
  void pass(Duration time);
  Texts copy() const;

  Instant now() override { return world.now(); }
  bool is_stopped() override { return world.now() >= signal_at_; }
  void pause(Duration time) override { pass(std::min(time, signal_at_ - world.now())); }
  void warn(const std::string& line) override { said += line + "\n"; }
  void inform(const std::string& line) override { warn(line); }

 private:
  Instant signal_at_{};
};

}  // namespace conclave::sim
