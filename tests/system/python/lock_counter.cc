// A holder in C++: lock_counter ENDPOINTS FILE TIMES adds to the number in FILE, under a lock.
#include <chrono>
#include <fstream>
#include <string>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/lock/mutex.h"
#include "conclave/session/session.h"

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  auto client = conclave::Client::connect({.endpoints = {argv[1]}});
  if (!client) return 1;
  auto session = conclave::Session::open(*client);
  if (!session) return 1;
  conclave::Mutex mutex(*session, "counter");
  for (int left = std::stoi(argv[3]); left > 0; --left) {
    auto lock = mutex.acquire();
    if (!lock) return 1;
    int count = 0;
    std::ifstream(argv[2]) >> count;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
    std::ofstream(argv[2]) << count + 1;
    if (!lock->release()) return 1;
  }
}
