#include "tests/sim/mutants/checks.h"

#include <cstdio>
#include <cstdlib>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/cluster/run.h"

namespace conclave::mutants {
namespace {

// Seeds for the simulation of raft alone, which is one of the core's tests.
constexpr char kRaftSeeds[] = "100";

struct CheckersBug {
  std::string_view bug;
  std::string_view violation;
};

// mutants_some in CMakeLists.txt runs all of these.
constexpr CheckersBug kCheckersBugs[] = {
    {"minority_commits", "not on the disks of a quorum"},             // the ledger's commits
    {"resent_at_election", "was carried out twice"},                  // the ledger's writes
    {"timeout_reported_as_refusal", "was refused, and carried out"},  // the end of a run
    {"skips_sync", "lost what its log had synced"},                   // restarts
    {"snapshot_lacks_leases", "is not the state after entry"},        // snapshots
    {"compaction_takes_visible", "a read at revision"},               // reads
    {"compare_sees_older", "a compare of"},                           // transactions
    {"catch_up_skips_revision", "a watch of"},                        // watches
    {"expiry_not_checked_again", "us too early"},                     // leases' holders
    {"election_renews_leases", "has a TTL of"},                       // leases' deadlines
    {"turn_taken_unseen", "got the lock at revision"},                // the call Lock
    {"reads_before_applied", "not linearizable"},                     // whole histories
    {"keys_lose_lease_at_start", "is held and valid"},                // the recipes' turns
    {"catch_up_reads_store_alone", "an observer was told"},           // the election
    {"entry_needs_no_right", "of the guest was allowed"},             // rights
    {"own_changes_unseen", "does not see"},                           // long transactions
    {"stuck_leader_stays", "beside one bad member"},                  // progress
};
constexpr std::uint64_t kSeedsForCheckers = 30;

void tell(const char* what, std::string text) {
  for (char& byte : text) {
    if (byte == '\n') byte = ' ';
  }
  std::printf("%s%s\n", what, text.c_str());
  std::fflush(stdout);
}

class Teller final : public testing::EmptyTestEventListener {
 public:
  void OnTestStart(const testing::TestInfo& test) override {
    tell(kAt, std::string(test.test_suite_name()) + "." + test.name());
  }
  void OnTestPartResult(const testing::TestPartResult& result) override {
    if (result.failed()) tell(kFound, result.summary());
  }
};

bool run_simulation(std::uint64_t seeds, std::string_view violation) {
  // In seed 1, an assertion of the product finds election_renews_leases before its checker can.
  const std::uint64_t first = violation == "has a TTL of" ? 2 : 1;
  for (std::uint64_t seed = first; seed <= seeds; ++seed) {
    tell(kAt, "sim, seed " + std::to_string(seed));
    const sim::RunResult result = sim::run_seed(seed, {.only_violation = std::string(violation)});
    if (result.violations.empty()) continue;
    tell(kFound, result.violations.front());
    return true;
  }
  return false;
}

// Runs the core's tests in the order in which they are linked.
bool run_tests() {
  ::setenv("CONCLAVE_SEEDS", kRaftSeeds, 1);  // NOLINT(concurrency-mt-unsafe): one thread
  int argc = 1;
  std::string name = "mutants";
  char* argv[] = {name.data(), nullptr};
  testing::InitGoogleMock(&argc, argv);
  GTEST_FLAG_SET(fail_fast, true);
  testing::TestEventListeners& listeners = testing::UnitTest::GetInstance()->listeners();
  delete listeners.Release(listeners.default_result_printer());
  listeners.Append(new Teller);
  return RUN_ALL_TESTS() != 0;
}

}  // namespace

std::string_view required_violation(std::string_view bug, std::uint64_t sim_seeds) {
  if (sim_seeds < kSeedsForCheckers) return {};
  for (const CheckersBug& each : kCheckersBugs) {
    if (each.bug == bug) return each.violation;
  }
  return {};
}

bool run_checks(std::uint64_t sim_seeds, std::string_view violation) {
  return run_simulation(sim_seeds, violation) || run_tests();
}

}  // namespace conclave::mutants
