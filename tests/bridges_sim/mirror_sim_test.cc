// A mirror through outages, compactions, restores, wiped and full stores, other writers, signals.

#include <fstream>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/mirror/planted_bugs.h"

#include "tests/bridges_sim/mirror_rig.h"
#include "tests/recipes_sim/seeds.h"
#include "tests/support/fresh_directory.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Each value is written once. Its first letter says by whom: s in the source, l there with a lease,
// o by others in the copy.
class MirrorRun {
 public:
  explicit MirrorRun(std::uint64_t seed) : rig_(seed) {
    if (rig_.world.chance(1, 4)) rig_.directory = folder_.path() + "/copy";
    for (bool* fault : {&compacts_, &breaks_, &has_others_}) *fault = rig_.world.chance(1, 2);
    rig_.source.lost_of_1000 = rig_.target.lost_of_1000 = pick(3) * 10;
    rig_.target.operations_max = pick(2) == 0 ? 128 : 4;
    rig_.on_write = [this](const Texts& before, const Texts& after) { judge(before, after); };
  }

  std::vector<std::string> violations;
  int deletions = 0;
  const std::string& said() const { return rig_.said; }

  void run() {
    for (int i = 0; i < 8; ++i) write();
    EXPECT_TRUE(rig_.run(10s));
    const Instant end = rig_.now() + 150s;
    for (int i = 0; i < 60; ++i)
      rig_.world.after(rig_.world.between(0s, 150s), [this] { write(); });
    for (int i = 0; i < 16; ++i) rig_.world.after(rig_.world.between(0s, 150s), [this] { harm(); });
    while (rig_.now() < end) {
      // As a service manager does, or cron.
      static_cast<void>(rig_.run(rig_.world.between(0s, pick(2) == 0 ? 1s : 40s), pick(5) == 0));
      rig_.pass(rig_.world.between(0s, 15s));
    }
    rig_.source.lost_of_1000 = rig_.target.lost_of_1000 = 0;
    rig_.pass(30s);
    check_convergence();
  }

 private:
  std::uint64_t pick(std::uint64_t count) { return rig_.world.random().below(count); }
  std::string any_name() { return "k" + std::to_string(pick(12)); }
  std::string new_value(char kind) { return kind + std::to_string(++values_); }

  void write() {
    MirrorSide& source = rig_.source;
    const std::string name = any_name();
    const KeyValue* const old = source.store.find("p/" + name);
    const int life = old == nullptr ? ++lives_ : life_of_.at(old->value);
    if (pick(3) == 0) {
      ended_lives_.insert(life);
      return source.erase(name);
    }
    if (rig_.now() < source.full_until) return;
    const bool is_leased = pick(10) == 0;
    if (is_leased) static_cast<void>(source.store.grant(90s, 90, rig_.now()));
    const std::string value = new_value(is_leased ? 'l' : 's');
    life_of_[value] = life;
    source.put(name, value, is_leased ? 90 : 0);
    source.advance(static_cast<int>(pick(3)));
  }

  void harm() {
    MirrorSide& side = pick(2) == 0 ? rig_.source : rig_.target;
    const std::uint64_t kind = pick(9);
    if (kind == 0) side.away_until = rig_.now() + rig_.world.between(1s, 25s);
    if (kind == 1) side.full_until = rig_.now() + rig_.world.between(1s, 25s);
    if (kind == 2) backups_[&side] = side.store;
    if ((kind == 3 || kind == 4) && compacts_) {
      rig_.source.store.compact(rig_.source.store.revision());
    }
    if (kind == 5 && &side == &rig_.source && breaks_) replace_source();
    if (kind == 5 && &side == &rig_.target) replace_target(backups_[&side]);
    if (kind >= 6 && has_others_) meddle();
  }

  // Wiped or restored, mostly with the same id; it may be busy before the mirror reaches it.
  void replace_source() {
    MirrorSide& source = rig_.source;
    const std::int64_t revision = source.store.revision();
    source.store = pick(2) == 0 ? ModelStore() : backups_[&source];
    if (pick(4) == 0) ++source.id;
    for (std::uint64_t i = pick(6); i > 0; --i) write();
    if (pick(3) > 0) source.advance(static_cast<int>(revision + 5 - source.store.revision()));
    if (pick(3) == 0) source.store.compact(source.store.revision());
    has_broken_ = true;
  }

  void replace_target(const ModelStore& store) {
    rig_.target.store = store;
    if (!rig_.directory.empty()) std::filesystem::remove_all(rig_.directory);
  }

  void meddle() {
    const std::string name = any_name();
    const bool erases = pick(3) == 0;
    if (rig_.directory.empty()) {
      return erases ? rig_.target.erase(name) : rig_.target.put(name, new_value('o'));
    }
    const std::filesystem::path file = rig_.directory / name;
    if (erases) std::filesystem::remove(file);
    if (std::filesystem::exists(file)) std::ofstream(file) << new_value('o');
  }

  void judge(const Texts& before, const Texts& after) {
    for (const auto& [name, value] : before) {
      const auto now = after.find(name);
      if (is_told_to_ || (now != after.end() && now->second == value)) continue;
      if (value.starts_with('o')) {
        violations.push_back("what others wrote to " + name + " is lost");
      } else if (now == after.end() && value.starts_with('s')) {
        ++deletions;
        if (ended_lives_.contains(life_of_.at(value))) continue;
        violations.push_back(name + " is deleted in the copy, but nobody has deleted it");
      }
    }
  }

  void check_convergence() {
    const Result<void> ran = rig_.run(40s);
    // Others may have written to a target that was wiped, before a mirror came.
    if (!ran && !has_broken_ && !has_others_) violations.push_back(ran.error().message);
    const Texts source = rig_.source.texts();
    if (ran && !has_broken_ && !(has_others_ && compacts_)) {
      Texts copy = rig_.copy();
      for (const auto& [name, value] : source) {
        if (copy[name] != value && !copy[name].starts_with('o')) {
          violations.push_back(name + " has not arrived");
        }
      }
      if (!compacts_ && !has_others_ && copy != source && said().find(" is kept") == said().npos) {
        violations.emplace_back("a deletion has not arrived");
      }
    }
    is_told_to_ = true;
    if (!rig_.run_once(true) || rig_.copy() != source) violations.emplace_back("--replace fails");
    is_told_to_ = false;
    rig_.world.after(5s, [this] { replace_target({}); });
    if (!rig_.run(20s) || rig_.copy() != source)
      violations.emplace_back("an empty target stays so");
  }

  const test::FreshDirectory folder_ = test::FreshDirectory::in_memory();
  MirrorRig rig_;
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
  MirrorRun run(seed);
  run.run();
  SimReport report = report_of_output(run.violations, run.said(), mirror_messages());
  report.counts["deletions"] = run.deletions;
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
