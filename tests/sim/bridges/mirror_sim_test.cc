// A mirror through outages, compactions, restores, wiped and full stores, other writers, signals.

#include <fstream>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/bridges/mirror_rig.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"
#include "tests/support/fresh_directory.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Each value is written once. Its first letter says by whom: s in the source, l there with a lease,
// o by others in the copy.
class MirrorSimulation final : public MirrorRig {
 public:
  explicit MirrorSimulation(std::uint64_t seed) : MirrorRig(seed) {
    if (world.chance(1, 4)) directory = folder_.path() + "/copy";
    for (bool* fault : {&compacts_, &breaks_, &has_others_}) *fault = world.chance(1, 2);
    source.lost_of_1000 = target.lost_of_1000 = below(3) * 10;
    target.operations_max = below(2) == 0 ? 128 : 4;
    on_write = [this](const Texts& before, const Texts& after) { judge(before, after); };
  }

  void simulate() {
    for (int i = 0; i < 8; ++i) write();
    EXPECT_TRUE(run(10s));
    const Instant end = now() + 150s;
    for (int i = 0; i < 60; ++i) world.after(world.between(0s, 150s), [this] { write(); });
    for (int i = 0; i < 16; ++i) world.after(world.between(0s, 150s), [this] { harm(); });
    while (now() < end) {
      // As a service manager does, or cron.
      static_cast<void>(run(world.between(0s, below(2) == 0 ? 1s : 40s), below(5) == 0));
      pass(world.between(0s, 15s));
    }
    source.lost_of_1000 = target.lost_of_1000 = 0;
    pass(30s);
    check_convergence();
  }

 private:
  std::string any_name() { return "k" + std::to_string(below(12)); }
  std::string new_value(char kind) { return kind + std::to_string(++values_); }

  void write() {
    const std::string name = any_name();
    const KeyValue* const old = source.store().find("p/" + name);
    const int life = old == nullptr ? ++lives_ : life_of_.at(old->value);
    if (below(3) == 0) {
      ended_lives_.insert(life);
      return source.erase(name);
    }
    if (source.is_full()) return;
    const bool is_leased = below(10) == 0;
    if (is_leased) static_cast<void>(server.grant(24h, 90));
    const std::string value = new_value(is_leased ? 'l' : 's');
    life_of_[value] = life;
    source.put(name, value, is_leased ? 90 : 0);
    source.advance(static_cast<int>(below(3)));
  }

  void harm() {
    MirrorSide& side = below(2) == 0 ? source : target;
    const std::uint64_t kind = below(9);
    if (kind == 0) side.server.go_away(world.between(1s, 25s));
    if (kind == 1) side.fill(world.between(1s, 25s));
    if (kind == 2) backups_[&side] = side.store();
    if ((kind == 3 || kind == 4) && compacts_) compact();
    if (kind == 5 && &side == &source && breaks_) replace_source();
    if (kind == 5 && &side == &target) replace_target(backups_[&side]);
    if (kind >= 6 && has_others_) meddle();
  }

  // Wiped or restored, mostly with the same id; it may be busy before the mirror reaches it.
  void replace_source() {
    const std::int64_t revision = source.store().revision();
    const bool is_wiped = below(2) == 0;
    restore_store(server, is_wiped ? ModelStore() : backups_[&source], /*same_id=*/below(4) > 0);
    for (std::uint64_t i = below(6); i > 0; --i) write();
    if (below(3) > 0) source.advance(static_cast<int>(revision + 5 - source.store().revision()));
    if (below(3) == 0) compact();
    has_broken_ = true;
  }

  void replace_target(const ModelStore& store) {
    restore_store(target_server, store, /*same_id=*/true);
    if (!directory.empty()) std::filesystem::remove_all(directory);
  }

  void meddle() {
    const std::string name = any_name();
    const bool erases = below(3) == 0;
    if (directory.empty()) {
      if (target.is_full() && !erases) return;
      return erases ? target.erase(name) : target.put(name, new_value('o'));
    }
    const std::filesystem::path file = directory / name;
    if (erases) std::filesystem::remove(file);
    if (std::filesystem::exists(file)) std::ofstream(file) << new_value('o');
  }

  void judge(const Texts& before, const Texts& after) {
    for (const auto& [name, value] : before) {
      const auto found = after.find(name);
      if (is_told_to_ || (found != after.end() && found->second == value)) continue;
      if (value.starts_with('o')) {
        fail("what others wrote to " + name + " is lost");
      } else if (found == after.end() && value.starts_with('s')) {
        count("deletions");
        if (ended_lives_.contains(life_of_.at(value))) continue;
        fail(name + " is deleted in the copy, but nobody has deleted it");
      }
    }
  }

  void check_convergence() {
    const Result<void> ran = run(40s);
    // Others may have written to a target that was wiped, before a mirror came.
    if (!ran && !has_broken_ && !has_others_) fail(ran.error().message);
    const Texts wanted = source.texts();
    if (ran && !has_broken_ && !(has_others_ && compacts_)) {
      Texts copied = copy();
      for (const auto& [name, value] : wanted) {
        if (copied[name] != value && !copied[name].starts_with('o')) {
          fail(name + " has not arrived");
        }
      }
      if (!compacts_ && !has_others_ && copied != wanted && said.find(" is kept") == said.npos) {
        fail("a deletion has not arrived");
      }
    }
    is_told_to_ = true;
    if (!run_once(true) || copy() != wanted) fail("--replace fails");
    is_told_to_ = false;
    world.after(5s, [this] { replace_target({}); });
    if (!run(20s) || copy() != wanted) fail("an empty target stays so");
  }

  const test::FreshDirectory folder_ = test::FreshDirectory::in_memory();
  bool compacts_ = false;
  bool breaks_ = false;
  bool has_others_ = false;
  bool has_broken_ = false;
  bool is_told_to_ = false;
  std::map<const MirrorSide*, ModelStore> backups_;
  int values_ = 0;
  // A life of a key lasts from its creation to its deletion, also across a restore.
  int lives_ = 0;
  std::map<std::string, int> life_of_;
  std::set<int> ended_lives_;
};

std::vector<std::string> mirror_messages() {
  return {"is kept",      "is left as it is", "wiped or restored",
          "is full",      "lost the copy",    "does not answer",
          "goes on from", "gone back from",   "no longer has the changes"};
}

SimReport run_mirror(std::uint64_t seed) {
  MirrorSimulation simulation(seed);
  simulation.simulate();
  SimReport report =
      report_of_output(simulation.report.violations, simulation.said, mirror_messages());
  report.counts.merge(simulation.report.counts);
  return report;
}

TEST(MirrorSimulation, HoldsUnderFaults) {
  std::vector<std::string> must_happen = mirror_messages();
  must_happen.emplace_back("deletions");
  expect_no_violation(150, run_mirror, must_happen);
}

TEST(MirrorSimulation, FindsEachPlantedBug) {
  expect_bugs_found(300, run_mirror,
                    {{PLANTED_BUG(mirror, trust_revision)},
                     {PLANTED_BUG(mirror, trust_compaction)},
                     {PLANTED_BUG(mirror, own_everything)},
                     {PLANTED_BUG(mirror, never_look_at_target)}});
}

}  // namespace
}  // namespace conclave::sim
