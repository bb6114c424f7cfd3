#pragma once

#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "conclave/play/lines.h"

namespace master_slave {

// Redis's answer to an inline command, which must be one line, such as "+OK" or ":1"; empty if
// none has come in five seconds.
std::string ask_redis(play::LineClient& redis, const std::string& command);

// Adds one number after the other to the set "writes", on a thread of its own. Thread-safe.
class RedisWriter {
 public:
  // Later writes go to `address`; with an empty one there are none.
  void write_to(const std::string& address);
  // The numbers that Redis has acknowledged, in order.
  std::vector<int> acknowledged() const;

 private:
  void write_until(const std::stop_token& stop);

  mutable std::mutex mutex_;
  std::string address_;
  std::vector<int> acknowledged_;
  std::jthread thread_{[this](const std::stop_token& stop) { write_until(stop); }};
};

}  // namespace master_slave
