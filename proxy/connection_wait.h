#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "conclave/proxy/upstream.h"

namespace conclave::proxy {

// Waits for a connection to the store, for 5 s at most. Destroying the object ends the wait.
//
// Threads: the executor's tasks.
class ConnectionWait {
 public:
  // Calls `connected` or `failed`. If there is a connection already, calls `connected` at once.
  ConnectionWait(const Upstream& upstream, const std::function<void()>& connected,
                 std::function<void()> failed)
      : upstream_(upstream) {
    if (upstream_.dialer.connected()) {
      connected();
      return;
    }
    connecting_ = upstream_.dialer.wait([this, connected] {
      connecting_ = 0;
      upstream_.executor.cancel(std::exchange(timer_, 0));
      connected();
    });
    const Instant end = upstream_.executor.now() + std::chrono::seconds(5);
    timer_ = upstream_.executor.run_at(end, [this, failed = std::move(failed)] {
      timer_ = 0;
      upstream_.dialer.cancel(std::exchange(connecting_, 0));
      failed();
    });
  }
  ~ConnectionWait() {
    upstream_.dialer.cancel(connecting_);
    upstream_.executor.cancel(timer_);
  }
  ConnectionWait(const ConnectionWait&) = delete;
  ConnectionWait& operator=(const ConnectionWait&) = delete;

 private:
  const Upstream upstream_;
  client::Dialer::WaiterId connecting_ = 0;
  Executor::TimerId timer_ = 0;
};

}  // namespace conclave::proxy
