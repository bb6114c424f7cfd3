#include "conclave/runner/tasks/jobs.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <latch>
#include <thread>

#include <sys/eventfd.h>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/os/resources.h"

namespace conclave::runner {
namespace {

// One request to stop can arrive twice: as a signal to the process group, and from a parent that
// passes signals on, such as a start script or `timeout`.
constexpr std::chrono::milliseconds kSameStop{250};

}  // namespace

Jobs::Jobs(Supervisor& supervisor, bool finishes_on_stop)
    : supervisor_(supervisor),
      finishes_on_stop_(finishes_on_stop),
      runs_(supervisor.guardian_count()) {}

Result<void> Jobs::run(const std::function<void(std::size_t)>& work) {
  wake_ = UniqueFd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!wake_.valid()) return errno_error("cannot make an event descriptor", errno);
  std::atomic<std::size_t> working = runs_.size();
  // Jobs begin only once all threads exist, so that a failed thread start wastes no task attempt.
  std::latch may_begin(1);
  const auto run_job = [&](std::size_t job) {
    may_begin.wait();
    work(job);
    --working;
    wake();
  };
  std::vector<std::jthread> threads;
  Result<void> started = try_to_start([&] {
    while (threads.size() < runs_.size()) threads.emplace_back(run_job, threads.size());
  });
  if (!started) close();
  may_begin.count_down();
  if (!started) return started;
  // After a stop, a job may hang although no command runs, as in a write to a full pipe.
  Instant give_up_at = Instant::max();
  for (;;) {
    eventfd_t count = 0;
    ::eventfd_read(wake_.get(), &count);
    if (working == 0) return {};
    std::vector<int> descriptors = attend_commands();
    Duration pause = extend_interval_for(supervisor_.options().ttl);
    if (descriptors.empty() && stopped_.stop_requested()) {
      give_up_at = std::min(give_up_at, BootClock::now() + StopOnSignal::kPatience);
      if (BootClock::now() >= give_up_at) die_by(signal_);
    } else if (descriptors.empty()) {
      pause = std::chrono::hours(1);
    }
    descriptors.push_back(wake_.get());
    supervisor_.sleep(pause, descriptors);
  }
}

// Returns the descriptors of the commands that run.
std::vector<int> Jobs::attend_commands() {
  const std::lock_guard lock(mutex_);
  // A shutdown signals all processes at once. So poll for exited commands before reading signals.
  for (Run* run : runs_) {
    if (run != nullptr && run->command) run->command->poll();
  }
  while (const std::optional<int> signal = supervisor_.next_signal()) on_signal(*signal);
  std::vector<int> descriptors;
  for (std::size_t job = 0; job < runs_.size(); ++job) {
    Run* const run = runs_[job];
    if (run == nullptr) continue;
    if (!run->command && signal_ == 0) {
      run->command.emplace(*supervisor_.command(job), run->turn, supervisor_.options().ttl).poll();
    }
    if (run->command && !run->command->end()) {
      run->command->follow_turn();
      descriptors.push_back(supervisor_.command(job)->fd());
      continue;
    }
    if (run->command) run->end = run->command->end();
    runs_[job] = nullptr;
    run->ended.request_stop();
  }
  return descriptors;
}

void Jobs::note_signal(int signal) {
  signal_ = signal;
  close();
  signalled_.request_stop();
}

void Jobs::on_signal(int signal) {
  if (asks_for_end(signal)) {
    note_signal(signal);
    const Instant now = BootClock::now();
    const bool may_spare = finishes_on_stop_ && (signal == SIGTERM || signal == SIGINT);
    if (may_spare && spared_at_ && now < *spared_at_ + kSameStop) return;
    if (may_spare && !spared_at_ && !stopped_.stop_requested()) {
      spared_at_ = now;
      if (std::ranges::any_of(runs_, [](const Run* run) { return run && run->command; }))
        supervisor_.tell(
            "finishing the running tasks; a second signal stops them and puts them back");
      return;
    }
    stopped_.request_stop();
  }
  for (Run* run : runs_) {
    if (run != nullptr && run->command) run->command->pass_signal(signal);
  }
}

void Jobs::on_command_signal(int signal) {
  note_signal(signal);
  if (!finishes_on_stop_) stopped_.request_stop();
  wake();
}

std::optional<CommandEnd> Jobs::run_command(std::size_t job, const HeldTurn& turn,
                                            const std::function<void(std::stop_token)>& accompany) {
  Run run{turn};
  const std::stop_callback on_loss(turn.lost, [this] { wake(); });
  std::unique_lock lock(mutex_);
  runs_.at(job) = &run;
  lock.unlock();
  wake();
  accompany(run.ended.get_token());
  lock.lock();
  StoppableConditionVariable().wait(lock, run.ended.get_token(), [] { return false; });
  return run.end;
}

void Jobs::wake() const {
  ::eventfd_write(wake_.get(), 1);
}

}  // namespace conclave::runner
