// Runs a job of five steps under a permit, and saves a checkpoint after each step. It pauses after
// three steps. The next start, on any host, continues from the checkpoint, also after a crash.

#include <iostream>
#include <string>

#include <conclave/base/retry.h>
#include <conclave/client/client.h>
#include <conclave/semaphore/semaphore.h>

constexpr int kSteps = 5;
constexpr int kStepsBeforePause = 3;

conclave::Result<void> reindex(const std::string& endpoint) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  auto session = conclave::Session::open(*client);
  if (!session) return session.error();

  // The checkpoint belongs to the permit's id.
  const conclave::SemaphoreLimit two{.total = {.value = 2}};
  auto permit =
      conclave::Semaphore(*session, "jobs", {.initial_limit = two}).acquire({.id = "reindex"});
  if (!permit) return permit.error();
  const auto checkpoint = permit->checkpoint();
  if (!checkpoint) return checkpoint.error();

  const int done_before = std::stoi(checkpoint->value_or("0"));
  for (int step = done_before + 1; step <= kSteps && permit->valid(); ++step) {
    // A real job would pause when it is asked to stop. A pause does not count as a failure.
    if (step > done_before + kStepsBeforePause) return permit->release_paused();
    std::cout << "step " << step << "\n";
    auto saved = permit->save_checkpoint(std::to_string(step));
    if (saved) continue;
    // A short outage must not fail the run. The next step saves again.
    if (conclave::retry_advice(saved.error()) == conclave::RetryAdvice::do_not_retry) return saved;
  }
  // This deletes the checkpoint. If the permit was lost, the call fails and the checkpoint stays.
  return permit->release();
}

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: checkpoint ENDPOINT\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = reindex(argv[1]);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
