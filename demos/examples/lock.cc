// Draws numbers from a counter. However many of these programs run at once, no two get the same
// number.

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>

#include <conclave/client/client.h>
#include <conclave/lock/mutex.h>

conclave::Result<void> draw_numbers(const std::string& endpoint, long count) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  // If this process dies, its session expires, and the next waiter gets the lock.
  auto session = conclave::Session::open(*client);
  if (!session) return session.error();

  for (long turn = 1; turn <= count; ++turn) {
    auto lock = conclave::Mutex(*session, "counter-lock").acquire();
    if (!lock) return lock.error();
    auto last = client->get({.key = "counter"});
    if (!last) return last.error();
    const auto number = last->kvs.empty() ? 1 : std::stoll(last->kvs[0].value) + 1;
    // This stands for real work. Without the lock, others would read the same value meanwhile.
    std::this_thread::sleep_for(std::chrono::milliseconds(500));

    // The cluster refuses this write if the lock has been lost since the read.
    const conclave::Put put{.key = "counter", .value = std::to_string(number)};
    auto written = lock->txn().then(put).commit();
    if (!written) return written.error();
    std::cout << "number " << number << "\n";
    if (auto released = lock->release(); !released) return released;
  }
  return {};
}

int main(int argc, char** argv) {
  const long count = argc == 3 ? std::strtol(argv[2], nullptr, 10) : 1;
  if (argc < 2 || argc > 3 || count < 1) {
    std::cerr << "usage: lock ENDPOINT [COUNT]\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = draw_numbers(argv[1], count);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
