#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "conclave/proxy/upstream.h"

namespace conclave::proxy {

// Tracks whether the upstream store is reachable, and keeps dialing while there is no connection.
// Use this class only in the executor's tasks.
class StoreMonitor {
 public:
  // Calls on_change(false) after 3 s without a connection, and on_change(true) on reconnecting.
  StoreMonitor(const Upstream& upstream, std::function<void(bool is_reachable)> on_change)
      : upstream_(upstream), on_change_(std::move(on_change)) {
    dial();
  }
  ~StoreMonitor() { upstream_.dialer.cancel(dialing_); }
  StoreMonitor(const StoreMonitor&) = delete;
  StoreMonitor& operator=(const StoreMonitor&) = delete;

  bool is_reachable() const { return is_reachable_; }

  // Call it once a second.
  void tick() {
    if (upstream_.dialer.connected()) {
      set_reachable(true);
    } else if (dialing_ == 0) {
      dial();
    } else if (upstream_.executor.now() - lost_at_ > std::chrono::seconds(3)) {
      set_reachable(false);
    }
  }

 private:
  void dial() {
    lost_at_ = upstream_.executor.now();
    dialing_ = upstream_.dialer.wait([this] {
      dialing_ = 0;
      set_reachable(true);
    });
  }
  void set_reachable(bool is_reachable) {
    if (std::exchange(is_reachable_, is_reachable) != is_reachable) on_change_(is_reachable);
  }

  const Upstream upstream_;
  const std::function<void(bool)> on_change_;
  bool is_reachable_ = true;
  Instant lost_at_{};
  client::Dialer::WaiterId dialing_ = 0;
};

}  // namespace conclave::proxy
