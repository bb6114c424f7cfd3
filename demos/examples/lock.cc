// Draws the next number from a counter. However many of these programs run at once, no two get
// the same number.

#include <iostream>
#include <string>

#include <conclave/client/client.h>
#include <conclave/lock/mutex.h>

conclave::Result<void> draw_number(const std::string& endpoint) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  // If this process dies, its session expires, and the next waiter gets the lock.
  auto session = conclave::Session::open(*client);
  if (!session) return session.error();

  auto lock = conclave::Mutex(*session, "counter-lock").acquire();
  if (!lock) return lock.error();
  auto last = client->get({.key = "counter"});
  if (!last) return last.error();
  const auto number = last->kvs.empty() ? 1 : std::stoll(last->kvs[0].value) + 1;

  // The cluster refuses this write if the lock has been lost since the read.
  const conclave::Put put{.key = "counter", .value = std::to_string(number)};
  auto written = lock->txn().then(put).commit();
  if (!written) return written.error();
  std::cout << "number " << number << "\n";
  return lock->release();
}

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: lock ENDPOINT\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = draw_number(argv[1]);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
