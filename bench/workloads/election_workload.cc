// W26: how long an election of `conclave elect` has no leader.
#include <algorithm>
#include <array>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include <poll.h>
#include <sys/stat.h>

#include "conclave/base/os/unique_fd.h"
#include "conclave/bench/workload.h"

namespace conclave::bench {
namespace {

constexpr std::size_t kElectionCandidates = 3;
constexpr std::chrono::seconds kElectionLimit(30);

// Kills a process and its descendants, none of which gets to see another's end.
void kill_machine(pid_t first) {
  std::vector<pid_t> processes{first};
  for (std::size_t i = 0; i < processes.size(); ++i) {
    ::kill(processes[i], SIGSTOP);
    const std::filesystem::path tasks = "/proc/" + std::to_string(processes[i]) + "/task";
    std::error_code gone;
    for (std::filesystem::directory_iterator task(tasks, gone), end; task != end;
         task.increment(gone)) {
      std::ifstream children(task->path() / "children");
      for (pid_t child = 0; children >> child;) processes.push_back(child);
    }
  }
  std::for_each(processes.rbegin(), processes.rend(), [](pid_t pid) { ::kill(pid, SIGKILL); });
}

// The candidates' hooks do nothing but write a letter to a pipe: 'a' + its number when a candidate
// is promoted, '-' when it is demoted. Each round returns the milliseconds without a leader.
class ElectionRun {
 public:
  explicit ElectionRun(Rig& rig) : rig_(rig) {}
  ~ElectionRun() {
    for (const auto& candidate : candidates_) {
      if (candidate && !candidate->poll()) kill_machine(candidate->pid());
    }
  }

  Result<void> begin() {
    if (::mkfifo(path("pipe").c_str(), 0600) == 0) {
      pipe_ = UniqueFd(::open(path("pipe").c_str(), O_RDWR | O_CLOEXEC));
    }
    if (!pipe_) return failure("W26: cannot make " + path("pipe"));
    for (std::size_t i = 0; i < kElectionCandidates; ++i) start(i);
    const Result<double> first = until_replaced(Clock::now());
    if (!first) return first.error();
    return {};
  }

  // Waits until all candidates stand, and for `more`.
  Result<void> settle(std::chrono::milliseconds more) {
    const auto all_stand = [this] {
      const Result<std::int64_t> keys = rig_.count("w26/");
      return is_interrupted() || (keys && *keys == std::int64_t{kElectionCandidates});
    };
    if (!test::wait_until(all_stand, kElectionLimit)) return stuck("not all candidates stand");
    while (hear(more)) {
    }
    return {};
  }

  Result<double> hand_over() {
    const std::size_t successor = (leader_ + 1) % kElectionCandidates;
    test::Process request(elect({"--hand-over", std::to_string(successor), "--timeout", "30s"}),
                          path("log"));
    demoted_ = {};
    if (Result<double> replaced = until_replaced(Clock::now()); !replaced) return replaced;
    if (request.wait() != 0 || leader_ != successor || demoted_ == TimePoint()) {
      return stuck("the hand-over has not gone from a demotion to the successor");
    }
    return std::chrono::duration<double, std::milli>(promoted_ - demoted_).count();
  }

  // The check hangs, which takes longest.
  Result<double> fail_check() {
    const std::string mark = path("ill-" + std::to_string(leader_));
    std::ofstream(mark).put('\n');
    Result<double> gap_ms = until_replaced(Clock::now());
    std::filesystem::remove(mark);
    return gap_ms;
  }

  Result<double> kill_leader() {
    const std::size_t former = leader_;
    kill_machine(candidates_[former]->pid());
    Result<double> gap_ms = until_replaced(Clock::now());
    start(former);
    return gap_ms;
  }

 private:
  std::string path(const std::string& name) const { return folder_.path() / name; }

  std::vector<std::string> elect(std::vector<std::string> words) const {
    words.insert(words.begin(),
                 {std::string(CONCLAVE_BIN_DIR) + "/conclave", "elect", "w26", "--endpoints",
                  "127.0.0.1:" + std::to_string(rig_.server().port())});
    return words;
  }

  // The floors follow from these times.
  void start(std::size_t number) {
    const std::string value = std::to_string(number);
    const auto hook = [this](char letter) {
      return std::string("printf %s ") + letter + " >'" + path("pipe") + "'";
    };
    candidates_[number] = std::make_unique<test::Process>(
        elect({value, "--stay", "--ttl=2", "--check-interval=200ms", "--check-timeout=500ms",
               "--fall=2", "--check", "test ! -e '" + path("ill-" + value) + "' || exec sleep 9",
               "--on-leader", hook(static_cast<char>('a' + number)), "--on-demote", hook('-'),
               "--on-follower", ":"}),
        path("log"));
  }

  // False if no hook has run within `limit`.
  bool hear(std::chrono::milliseconds limit) {
    pollfd waiting{pipe_.get(), POLLIN, 0};
    char letter = 0;
    if (is_interrupted() || ::poll(&waiting, 1, static_cast<int>(limit.count())) <= 0 ||
        ::read(pipe_.get(), &letter, 1) != 1) {
      return false;
    }
    (letter == '-' ? demoted_ : promoted_) = Clock::now();
    if (letter != '-') leader_ = static_cast<std::size_t>(letter - 'a');
    return true;
  }

  Result<double> until_replaced(TimePoint began) {
    for (const std::size_t former = leader_; leader_ == former;) {
      if (!hear(kElectionLimit)) return stuck("no other candidate is promoted");
    }
    return std::chrono::duration<double, std::milli>(promoted_ - began).count();
  }

  Error stuck(const std::string& why) const {
    return failure("W26: " + why + "\n" + candidates_[0]->output());
  }

  Rig& rig_;
  const test::TempDir folder_;
  UniqueFd pipe_;
  std::array<std::unique_ptr<test::Process>, kElectionCandidates> candidates_;
  std::size_t leader_ = kElectionCandidates;  // at first nobody
  TimePoint demoted_;
  TimePoint promoted_;
};

}  // namespace

Result<std::vector<Row>> run_election(Rig& rig) {
  if (::access(CONCLAVE_BIN_DIR "/conclave", X_OK) != 0) {
    return failure("W26 needs " CONCLAVE_BIN_DIR "/conclave");
  }
  struct Change {
    const char* id;
    const char* title;
    const char* rounds;
    Result<double> (ElectionRun::*round)();
    std::int64_t period_ms;  // the rounds are spread over it, to meet each phase of the timers
  };
  constexpr Change kChanges[] = {
      {"W26/hand-over", "a hand-over", "w26-hand-overs", &ElectionRun::hand_over, 0},
      {"W26/check", "a check that hangs", "w26-failures", &ElectionRun::fail_check, 200},
      {"W26/kill", "a killed machine", "w26-failures", &ElectionRun::kill_leader, 700}};
  ElectionRun run(rig);
  if (Result<void> begun = run.begin(); !begun) return begun.error();
  std::vector<Row> rows;
  for (const Change& change : kChanges) {
    const std::int64_t rounds = rig.parameter(change.rounds);
    std::vector<double> gaps_ms;
    for (std::int64_t round = 0; round < rounds; ++round) {
      const std::chrono::milliseconds pause(100 + change.period_ms * round / rounds);
      if (Result<void> settled = run.settle(pause); !settled) return settled.error();
      const Result<double> gap_ms = (run.*change.round)();
      if (!gap_ms) return gap_ms.error();
      gaps_ms.push_back(*gap_ms);
    }
    rows.push_back({change.id,
                    std::string("without a leader: ") + change.title,
                    {{kMedian, "ms", percentile_of(gaps_ms, 0.5), Better::lower},
                     {"worst", "ms", percentile_of(gaps_ms, 1), Better::lower}}});
  }
  return rows;
}

}  // namespace conclave::bench
