#include "conclave/master_slave/redis_writer.h"

#include <chrono>

namespace master_slave {

std::string ask_redis(play::LineClient& redis, const std::string& command) {
  const conclave::Result<std::string> answer = redis.ask(command, std::chrono::seconds(5));
  return answer ? answer->substr(0, answer->find('\r')) : std::string();
}

void RedisWriter::write_to(const std::string& address) {
  const std::lock_guard lock(mutex_);
  address_ = address;
}

std::vector<int> RedisWriter::acknowledged() const {
  const std::lock_guard lock(mutex_);
  return acknowledged_;
}

void RedisWriter::write_until(const std::stop_token& stop) {
  play::LineClient master("");
  for (int number = 1; !stop.stop_requested(); ++number) {
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
    std::unique_lock lock(mutex_);
    if (address_.empty()) continue;
    if (master.address() != address_) master = play::LineClient(address_);
    lock.unlock();
    const conclave::Result<std::string> answer =
        master.ask("SADD writes " + std::to_string(number), std::chrono::milliseconds(500));
    lock.lock();
    if (answer && *answer == ":1\r") acknowledged_.push_back(number);
  }
}

}  // namespace master_slave
