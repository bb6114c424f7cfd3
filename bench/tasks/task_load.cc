// Adds and takes tasks through the library, as a user's program does. Each worker is a thread. go/,
// curator/ and river/ have twins with the same arguments and output.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <latch>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <sstream>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/tasks/task_queue.h"
#include "conclave/tasks/task_worker.h"

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr char kUsage[] = R"(usage: task-load NAME SECONDS WARM_UP_SECONDS

Each line of the input is `ENDPOINT ROUND`. A round has its own queue, NAME-ROUND, and first fills
it up to a backlog of B tasks. These are the rounds:

  work:W:B        W workers, each with its own client, take tasks and finish them at once
  threads:W:B     the same, but the workers share one client
  grouped:W:B     as threads, with the option group_starts
  running:W:B:N   as work, while another client holds N tasks
  retrying:W:B:N  as work, while N tasks pause before a retry
  wake:W          W workers are idle, and one task after another is added
  add:P           P producers, each with its own client, add one task after another
  take:N          one worker finishes N tasks of the queue NAME itself

A round prints `begin` after its warm-up, `end`, its figures, and `done`.
Exit status 1: an error, or a task that was lost or came twice.
)";

constexpr std::size_t kPayloadBytes = 1000;

[[noreturn]] void give_up(const std::string& why) {
  std::fprintf(stderr, "task-load: %s\n", why.c_str());
  std::_Exit(1);
}

template <class T>
T checked(conclave::Result<T>&& result) {
  if (!result) give_up(result.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

struct Settings {
  std::string endpoint;
  std::string queue;
  Seconds length{};
  Seconds warm_up{};
  bool group_starts = false;
};

conclave::Client connect(const Settings& settings) {
  return checked(conclave::Client::connect({.endpoints = {settings.endpoint}}));
}

struct Worker {
  explicit Worker(const Settings& settings)
      : client(connect(settings)),
        session(checked(conclave::Session::open(client))),
        tasks(session, settings.queue,
              {.retry_pause = std::chrono::hours(1), .group_starts = settings.group_starts}) {}

  conclave::Client client;
  conclave::Session session;
  conclave::TaskWorker tasks;
};

void add_tasks(const conclave::TaskQueue& queue, std::int64_t count) {
  static std::atomic<std::int64_t> ids = 0;
  std::vector<conclave::NewTask> tasks;
  tasks.reserve(count);
  for (std::int64_t i = 0; i < count; ++i) {
    tasks.push_back({std::to_string(++ids), std::string(kPayloadBytes, 'x')});
  }
  const conclave::AddReport report = queue.add(std::move(tasks));
  if (report.error) give_up(report.error->message);
  if (std::cmp_not_equal(report.count(conclave::AddOutcome::added), count)) {
    give_up("a new task was not added");
  }
}

// Lets the other threads raise `count`, and returns the figures. If the count gets to `count_max`,
// the round ends early.
std::string measure(const Settings& settings, const std::atomic<std::int64_t>& count,
                    std::int64_t count_max = INT64_MAX) {
  const auto run_for = [&](Seconds length, std::int64_t limit) {
    const Clock::time_point began = Clock::now();
    const std::int64_t before = count;
    // On a busy machine, a short round may be over before its first task.
    while (count == before || (Clock::now() - began < length && count < limit)) {
      if (Clock::now() - began > length + std::chrono::minutes(1)) give_up("no task in a minute");
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return std::pair(count - before, Seconds(Clock::now() - began).count());
  };
  run_for(settings.warm_up, count_max / 4);
  std::puts("begin");
  const auto [counted, seconds] = run_for(settings.length, count_max);
  std::puts("end");
  return "counted=" + std::to_string(counted) +
         " rate=" + std::to_string(static_cast<double>(counted) / seconds);
}

// Threads that finish tasks until the object is destroyed.
class Workers {
 public:
  // Returns when all are connected.
  Workers(const Settings& settings, std::int64_t count, bool share_client,
          std::atomic<std::int64_t>& finished)
      : connected_(count), finished_(finished) {
    const auto shared = share_client ? std::make_shared<Worker>(settings) : nullptr;
    for (std::int64_t i = 0; i < count; ++i) {
      threads_.emplace_back([this, &settings, shared](const std::stop_token& stop) {
        work(shared ? shared->tasks : std::make_unique<Worker>(settings)->tasks, stop);
      });
    }
    connected_.wait();
  }
  ~Workers() {
    for (std::jthread& thread : threads_) thread.request_stop();
  }
  Workers(const Workers&) = delete;
  Workers& operator=(const Workers&) = delete;

 private:
  void work(conclave::TaskWorker& worker, const std::stop_token& stop) {
    connected_.arrive_and_wait();
    while (!stop.stop_requested()) {
      conclave::Result<conclave::Task> taken = worker.take({.stop = stop});
      if (!taken && stop.stop_requested()) return;
      conclave::Task task = checked(std::move(taken));
      if (!is_new(task.id()) || task.payload().size() != kPayloadBytes) {
        give_up("a task came twice, or with a wrong payload");
      }
      checked(task.finish());
      ++finished_;
    }
  }
  bool is_new(const std::string& id) {
    const std::scoped_lock lock(mutex_);
    return ids_.insert(id).second;
  }

  std::latch connected_;
  std::atomic<std::int64_t>& finished_;
  std::mutex mutex_;
  std::set<std::string> ids_;
  std::vector<std::jthread> threads_;
};

// Tasks that no worker can take, because they run or pause.
class Bystanders {
 public:
  Bystanders(const Settings& settings, std::int64_t count, bool keep_running) : worker_(settings) {
    add_tasks(conclave::TaskQueue(worker_.client, settings.queue), count);
    for (std::int64_t i = 0; i < count; ++i) {
      // Unlike take(), this call does not pause after failures in a row.
      conclave::Task task = checked(worker_.tasks.try_take());
      if (keep_running) {
        running_.push_back(std::move(task));
      } else {
        checked(task.fail("on purpose"));
      }
    }
  }

 private:
  Worker worker_;
  std::vector<conclave::Task> running_;
};

std::string run_workers(const Settings& settings, std::int64_t count, bool share_client,
                        std::int64_t backlog, std::int64_t bystanders) {
  conclave::Client client = connect(settings);
  const conclave::TaskQueue queue(client, settings.queue);
  add_tasks(queue, backlog + bystanders - checked(queue.status()).unfinished());
  std::atomic<std::int64_t> finished = 0;
  std::string figures;
  {
    const Workers workers(settings, count, share_client, finished);
    figures = measure(settings, finished, backlog / 2);
  }
  const conclave::TaskQueueStatus after = checked(queue.status());
  if (after.unfinished() + finished != backlog + bystanders ||
      after.running + after.retrying < bystanders) {
    give_up("the queue's counts differ from what the workers have done");
  }
  return figures;
}

std::string wake_workers(const Settings& settings, std::int64_t count) {
  conclave::Client client = connect(settings);
  const conclave::TaskQueue queue(client, settings.queue);
  std::atomic<std::int64_t> finished = 0;
  const Workers workers(settings, count, /*share_client=*/false, finished);
  const std::jthread producer([&](const std::stop_token& stop) {
    for (std::int64_t added = 0; !stop.stop_requested();) {
      const bool is_empty = finished == added;
      // Meanwhile all workers become idle again.
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
      if (!is_empty) continue;
      add_tasks(queue, 1);
      ++added;
    }
  });
  return measure(settings, finished);
}

std::string run_producers(const Settings& settings, std::int64_t count) {
  conclave::Client client = connect(settings);
  const conclave::TaskQueue queue(client, settings.queue);
  const std::int64_t before = checked(queue.status()).waiting;
  std::atomic<std::int64_t> added = 0;
  std::vector<std::int64_t> added_by(count);
  std::latch connected(count);
  std::vector<std::jthread> threads;
  threads.reserve(count);
  for (std::int64_t& own : added_by) {
    threads.emplace_back([&](const std::stop_token& stop) {
      conclave::Client own_client = connect(settings);
      const conclave::TaskQueue own_queue(own_client, settings.queue);
      connected.arrive_and_wait();
      for (; !stop.stop_requested(); ++own, ++added) add_tasks(own_queue, 1);
    });
  }
  connected.wait();
  const std::string figures = measure(settings, added);
  for (std::jthread& thread : threads) thread.request_stop();
  threads.clear();
  if (checked(queue.status()).waiting != before + added) give_up("an added task is missing");
  const double mean = static_cast<double>(added) / static_cast<double>(count);
  return figures +
         " slowest=" + std::to_string(static_cast<double>(std::ranges::min(added_by)) / mean);
}

std::string take_alone(const Settings& settings, std::int64_t count) {
  Worker worker(settings);
  for (std::int64_t i = 0; i < count; ++i) {
    checked(checked(worker.tasks.take({.until_empty = true})).finish());
  }
  // getrusage() would include the memory of the process that has started this one.
  std::ifstream status("/proc/self/status");
  std::string word;
  while (status >> word && word != "VmHWM:") continue;
  if (!(status >> word)) give_up("the peak of the memory is unknown");
  return "counted=" + std::to_string(count) + " peak_kib=" + word;
}

// `bystanders` has them by the round. They stay for its later runs, because they take long to make.
std::string run_round(Settings settings, const std::string& round,
                      std::map<std::string, Bystanders>& bystanders) {
  std::istringstream text(round);
  std::string kind;
  std::getline(text, kind, ':');
  std::vector<std::int64_t> numbers;
  for (std::int64_t number = 0; text >> number && number > 0; text.ignore()) {
    numbers.push_back(number);
  }
  const auto is = [&](const char* name, std::size_t count) {
    return kind == name && numbers.size() == count;
  };
  if (is("take", 1)) return take_alone(settings, numbers[0]);
  settings.queue += "-" + round;
  if (is("add", 1)) return run_producers(settings, numbers[0]);
  if (is("wake", 1)) return wake_workers(settings, numbers[0]);
  if (is("work", 2) || is("threads", 2) || is("grouped", 2)) {
    settings.group_starts = kind == "grouped";
    return run_workers(settings, numbers[0], /*share_client=*/kind != "work", numbers[1], 0);
  }
  if (!is("running", 3) && !is("retrying", 3)) give_up("'" + round + "' is no round");
  bystanders.try_emplace(round, settings, numbers[2], kind == "running");
  return run_workers(settings, numbers[0], /*share_client=*/false, numbers[1], numbers[2]);
}

}  // namespace

int main(int argc, char** argv) {
  double seconds = 0;
  double warm_up_seconds = 0;
  if (argc != 4 || !(std::istringstream(argv[2]) >> seconds) ||
      !(std::istringstream(argv[3]) >> warm_up_seconds)) {
    std::fputs(kUsage, stderr);
    return 2;
  }
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  std::map<std::string, Bystanders> bystanders;
  for (std::string endpoint, round; std::cin >> endpoint >> round; std::puts("done")) {
    const Settings settings{endpoint, argv[1], Seconds(seconds), Seconds(warm_up_seconds)};
    const std::string figures = run_round(settings, round, bystanders);
    std::printf("%s %s\n", round.c_str(), figures.c_str());
  }
}
