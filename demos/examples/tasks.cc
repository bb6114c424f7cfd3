// Pretends to encode six videos, two at a time. Start it several times, and kill one: another
// takes its video over, and goes on from the last part that was saved.

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <conclave/client/client.h>
#include <conclave/tasks/task_queue.h>
#include <conclave/tasks/task_worker.h>

conclave::Result<void> encode(conclave::Task& task) {
  for (int part = std::stoi(task.checkpoint().value_or("0")) + 1; part <= 4; ++part) {
    std::this_thread::sleep_for(std::chrono::milliseconds(400));
    if (auto saved = task.save_checkpoint(std::to_string(part)); !saved) return saved;
    std::cout << task.id() + " has part " + std::to_string(part) + "\n";
  }
  // The result is written in the transaction that finishes the task, and so only once.
  auto finished = task.finish({.success = {conclave::Put{"encoded/" + task.id(), "yes"}}});
  if (!finished) return finished.error();
  std::cout << task.id() + " is finished\n";
  return {};
}

conclave::Result<void> work(const std::string& endpoint) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  auto session =
      conclave::Session::open(*client, {.ttl = std::chrono::seconds(5), .lasting = true});
  if (!session) return session.error();

  // Every worker may add the batch, because ids that are queued or have finished are left out.
  // That includes ids of an earlier batch, so a batch that reuses ids must not set `skip_done`.
  const auto report = conclave::TaskQueue(*client, "videos")
                          .add({{"intro"}, {"talk"}, {"demo"}, {"panel"}, {"quiz"}, {"outro"}},
                               {.skip_done = true});
  if (report.error) return *report.error;

  conclave::TaskWorker worker(*session, "videos", {.initial_limit = 2});
  for (;;) {
    auto task = worker.take({.until_empty = true});
    if (!task && task.error().code == conclave::Errc::not_found) return {};
    if (!task) return task.error();
    // A task that is dropped goes to the next worker.
    if (auto encoded = encode(*task); !encoded) std::cerr << encoded.error().message << "\n";
  }
}

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: tasks ENDPOINT\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = work(argv[1]);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
