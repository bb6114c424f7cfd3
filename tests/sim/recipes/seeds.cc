#include "tests/sim/recipes/seeds.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <string_view>

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/base/digest.h"

namespace conclave::sim {
namespace {

// A long run goes on after a violation, so that one rare fault does not hide the next.
constexpr int kFailuresMax = 10;
constexpr std::string_view kSeedMark = "\ntrying seed ";

std::uint64_t number_from_environment(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): before any thread
  return value == nullptr ? 0 : std::stoull(value);
}

std::string replay_command(std::uint64_t seed) {
  const testing::TestInfo& test = *testing::UnitTest::GetInstance()->current_test_info();
  return "CONCLAVE_SIM_SEED=" + std::to_string(seed) + " " +
         std::filesystem::read_symlink("/proc/self/exe").string() +
         " --gtest_filter=" + test.test_suite_name() + "." + test.name();
}

// Few seeds find these bugs, so the search begins at one that is known to. If the simulation has
// changed since, the search goes through all other seeds, and only takes longer.
std::uint64_t first_seed_for(const std::string& bug) {
  const std::map<std::string, std::uint64_t> known{
      {"forget_late_requests", 79},
      {"keeps_token_lock", 1262},
      {"leads_after_unanswered_pass", 128},
      {"trust_old_copy", 219},
      {"unlisted_leads", 566},
  };
  return known.contains(bug) ? known.at(bug) : 1;
}

// Writes each seed to stderr before it runs, so that what ends the search follows its seed.
bool search_for(const PlantedBug& bug, std::uint64_t seeds_max, const SeedRun& run) {
  const std::uint64_t first = first_seed_for(bug.name);
  for (std::uint64_t tried = 0; tried < seeds_max; ++tried) {
    const std::uint64_t seed = (first - 1 + tried) % seeds_max + 1;
    std::cerr << kSeedMark << seed << ": ";
    const std::vector<std::string> violations = run(seed).violations;
    if (violations.empty() || violations[0].find(bug.violation) == std::string::npos) continue;
    std::cerr << violations[0].substr(0, violations[0].find('\n')) << "\n";
    return true;
  }
  return false;
}

struct Finding {
  std::uint64_t seed = 0;  // 0: no seed finds the bug
  bool by_checker = false;
};

// A failed assertion ends its process, so a child searches.
Finding find_bug(const PlantedBug& bug, std::uint64_t seeds_max, const SeedRun& run) {
  std::array<int, 2> ends{};
  CONCLAVE_CHECK(::pipe(ends.data()) == 0, "cannot open a pipe");
  std::cout.flush();
  const pid_t child = ::fork();
  CONCLAVE_CHECK(child >= 0, "cannot start a process");
  if (child == 0) {
    const rlimit no_core_file{};
    ::setrlimit(RLIMIT_CORE, &no_core_file);
    ::dup2(ends[1], STDERR_FILENO);
    *bug.is_on = true;
    // An exception must end the child here, or GoogleTest would go on with the next case in it.
    [&]() noexcept { ::_exit(search_for(bug, seeds_max, run) ? 0 : 1); }();
  }
  ::close(ends[1]);
  std::string output;
  std::array<char, 4096> buffer{};
  for (ssize_t size = 0; (size = ::read(ends[0], buffer.data(), buffer.size())) > 0;) {
    output.append(buffer.data(), static_cast<std::size_t>(size));
  }
  ::close(ends[0]);
  int status = 0;
  ::waitpid(child, &status, 0);

  const std::size_t mark = output.rfind(kSeedMark);
  if (mark == std::string::npos) return {};
  const std::string last = output.substr(mark + kSeedMark.size());
  const bool by_assertion = last.find("conclave: broken invariant at ") != std::string::npos;
  if (status != 0 && !by_assertion) {
    if (WIFSIGNALED(status)) ADD_FAILURE() << bug.name << " crashes seed " << last;
    return {};
  }
  std::cout << bug.name << ": found by " << (by_assertion ? "an assertion" : "the checker")
            << " with seed " << last;
  return {.seed = std::stoull(last), .by_checker = !by_assertion};
}

}  // namespace

std::pair<std::uint64_t, std::uint64_t> seeds(std::uint64_t usually) {
  if (const std::uint64_t only = number_from_environment("CONCLAVE_SIM_SEED"); only != 0) {
    return {only, only};
  }
  const std::uint64_t last = number_from_environment("CONCLAVE_SIM_SEEDS");
  return {1, last != 0 ? last : usually};
}

bool is_replay() {
  static const bool is_set = number_from_environment("CONCLAVE_SIM_SEED") != 0;
  return is_set;
}

void expect_no_violation(std::uint64_t usually, const SeedRun& run,
                         const std::vector<std::string>& must_happen) {
  const auto [first, last] = seeds(usually);
  std::map<std::string, int> sums;
  int failures = 0;
  Digest digest = 0;
  const bool is_full_run = last - first + 1 >= std::min<std::uint64_t>(usually, 101);
  // Which seeds meet a rare event changes with the code, and with the compiler, which chooses the
  // order of some random draws. So the run goes on while an event is missing.
  const auto goes_on = [&](std::uint64_t seed) {
    return is_full_run && seed - first < 10 * usually &&
           std::ranges::any_of(must_happen, [&](const auto& what) { return sums[what] == 0; });
  };
  for (std::uint64_t seed = first; seed <= last || goes_on(seed); ++seed) {
    ModelServer::renewals_have_revision = seed % 2 == 0;
    const SimReport report = run(seed);
    ModelServer::renewals_have_revision = true;
    if (!report.violations.empty()) {
      ADD_FAILURE() << "seed " << seed << ": " << report.violations[0]
                    << "\nreplay: " << replay_command(seed);
      if (++failures == kFailuresMax) return;
    }
    for (const auto& [what, count] : report.counts) {
      sums[what] += count;
      digest = conclave::digest_of(std::to_string(digest) + what + std::to_string(count));
    }
  }
  for (const auto& [what, sum] : sums) std::cout << what << ": " << sum << "\n";
  std::cout << "digest: " << std::hex << digest << std::dec << "\n";
  if (!is_full_run) return;
  for (const std::string& what : must_happen) EXPECT_GT(sums[what], 0) << what;
}

void expect_bugs_found(std::uint64_t seeds_max, const SeedRun& run,
                       const std::vector<PlantedBug>& bugs) {
  bool checker_finds_one = false;
  ModelServer::renewals_have_revision = false;
  for (const PlantedBug& bug : bugs) {
    const auto [seed, by_checker] = find_bug(bug, seeds_max, run);
    checker_finds_one = checker_finds_one || by_checker;
    if (seed == 0) {
      ADD_FAILURE() << "no seed finds " << bug.name;
    } else {
      EXPECT_TRUE(run(seed).violations.empty()) << "seed " << seed << " fails without " << bug.name;
    }
  }
  ModelServer::renewals_have_revision = true;
  const bool is_exempt = std::ranges::count(bugs, FoundBy::any, &PlantedBug::found_by) == 0;
  EXPECT_TRUE(is_exempt || checker_finds_one)
      << "the checker has found none of these bugs; add one that no assertion finds first";
}

}  // namespace conclave::sim
