// Pretends to upgrade a host. At most two of these programs do so at a time, and the others wait
// in the order in which they came.

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <conclave/client/client.h>
#include <conclave/semaphore/semaphore.h>

conclave::Result<void> upgrade(const std::string& endpoint, const std::string& host) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  auto session = conclave::Session::open(*client);
  if (!session) return session.error();

  // The first user stores the limit. An operator may change it later.
  const conclave::SemaphoreLimit two{.total = {.value = 2}};
  auto permit =
      conclave::Semaphore(*session, "upgrades", {.initial_limit = two}).acquire({.id = host});
  if (!permit) return permit.error();
  std::cout << host + " begins\n";
  std::this_thread::sleep_for(std::chrono::seconds(1));
  std::cout << host + " ends\n";
  return permit->release();
}

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: semaphore ENDPOINT HOST\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = upgrade(argv[1], argv[2]);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
