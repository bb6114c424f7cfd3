// Waits until it is the leader, does some steps of work, and resigns. Only one of these programs
// works at a time.

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>

#include <conclave/client/client.h>
#include <conclave/election/election.h>

conclave::Result<void> lead(const std::string& endpoint, const std::string& name, long steps) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  auto session = conclave::Session::open(*client);
  if (!session) return session.error();

  std::clog << name + " campaigns\n";
  auto term = conclave::Election(*session, "scheduler").campaign(name);
  if (!term) return term.error();
  // A leader that cannot reach the cluster loses its term, so it asks before each step.
  for (long step = 1; step <= steps && term->valid(); ++step) {
    std::cout << name << " leads: step " << step << "\n";
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
  if (auto loss = term->why_lost()) return *loss;
  return term->resign();
}

int main(int argc, char** argv) {
  const long steps = argc == 4 ? std::strtol(argv[3], nullptr, 10) : 3;
  if (argc < 3 || argc > 4 || steps < 1) {
    std::cerr << "usage: election ENDPOINT NAME [STEPS]\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = lead(argv[1], argv[2], steps);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
