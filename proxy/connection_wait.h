#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "conclave/proxy/lines.h"

namespace conclave::proxy {

// Waits for a connection to the store, for 5 s at most. Destroying the object ends the wait.
//
// Threads: the executor's tasks.
class ConnectionWait {
 public:
  // Calls `connected` or `failed`. If there is a connection already, calls `connected` at once.
  ConnectionWait(const Lines& lines, const std::function<void()>& connected,
                 std::function<void()> failed)
      : lines_(lines) {
    if (lines_.dialer.connected()) {
      connected();
      return;
    }
    connecting_ = lines_.dialer.wait([this, connected] {
      connecting_ = 0;
      lines_.executor.cancel(std::exchange(timer_, 0));
      connected();
    });
    const Instant end = lines_.executor.now() + std::chrono::seconds(5);
    timer_ = lines_.executor.run_at(end, [this, failed = std::move(failed)] {
      timer_ = 0;
      lines_.dialer.cancel(std::exchange(connecting_, 0));
      failed();
    });
  }
  ~ConnectionWait() {
    lines_.dialer.cancel(connecting_);
    lines_.executor.cancel(timer_);
  }
  ConnectionWait(const ConnectionWait&) = delete;
  ConnectionWait& operator=(const ConnectionWait&) = delete;

 private:
  const Lines lines_;
  client::Dialer::WaiterId connecting_ = 0;
  Executor::TimerId timer_ = 0;
};

}  // namespace conclave::proxy
