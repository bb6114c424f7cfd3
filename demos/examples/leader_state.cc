// With an address, this program is a candidate. Whenever it leads, it publishes the state "ready".
// Without an address, it waits for a leader that is ready, and prints that leader's address.

#include <chrono>
#include <iostream>
#include <stop_token>
#include <string>

#include <conclave/base/stop.h>
#include <conclave/client/client.h>
#include <conclave/election/leader_cache.h>
#include <conclave/failover/candidate.h>

using conclave::Result;

constexpr char kElection[] = "primary";

// Runs once in each term. `over` fires when this process must stop leading.
Result<void> lead(const conclave::Leadership& term, const std::stop_token& over) {
  // Load your data first. The state ends with the term.
  if (auto published = term.publish("ready"); !published) return published;
  while (conclave::sleep_for(std::chrono::milliseconds(100), over)) {
    // Do one step of the work here. Write through term.txn(), or send term.fence() along.
  }
  return {};
}

Result<void> campaign(conclave::Client& client, const std::string& address) {
  conclave::CandidateOptions options;
  options.while_leading = lead;
  options.on_trouble = [](const conclave::Error& error) { std::cerr << error.message + "\n"; };
  // The candidate works in the background, and campaigns again after each term.
  auto candidate = conclave::Candidate::start(client, kElection, address, options);
  if (!candidate) return candidate.error();
  conclave::sleep_for(std::chrono::hours::max(), conclave::stop_on_signals());
  return candidate->close();
}

Result<void> print_ready_leader(conclave::Client& client) {
  // A service would keep this cache. Its view() answers from memory, also during an outage.
  auto leaders = conclave::LeaderCache::open(client, kElection);
  if (!leaders) return leaders.error();
  for (conclave::LeaderView view = leaders->view();;) {
    if (view.leader && view.state == "ready") {
      std::cout << view.leader->value << "\n";
      return {};
    }
    auto next = leaders->next(view);
    if (!next) return next.error();
    view = *next;
  }
}

Result<void> run(const std::string& endpoint, const std::string& address) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  return address.empty() ? print_ready_leader(*client) : campaign(*client, address);
}

int main(int argc, char** argv) {
  if (argc < 2 || argc > 3) {
    std::cerr << "usage: leader_state ENDPOINT [ADDRESS]\n";
    return 2;
  }
  const auto done = run(argv[1], argc == 3 ? argv[2] : "");
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
