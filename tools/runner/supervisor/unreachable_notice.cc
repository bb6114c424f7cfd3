#include "conclave/runner/supervisor/unreachable_notice.h"

#include <chrono>
#include <thread>

#include "conclave/base/os/signal_mask.h"
#include "conclave/base/text/display.h"
#include "conclave/client/core/failure_text.h"

namespace conclave::runner {

void UnreachableNotice::start_timer() {
  const std::lock_guard lock(mutex_);
  if (has_connected_ || std::exchange(has_started_, true)) return;
  // The verb may block its signals only later, and the new thread must not receive any of them.
  thread_without_signals<std::thread>([self = shared_from_this()] {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    self->print_unless_connected();
  }).detach();
}

void UnreachableNotice::observe(const ClientEvent& event) {
  const bool is_failure = event.kind == ClientEvent::Kind::disconnected;
  if (is_failure) start_timer();
  const std::lock_guard lock(mutex_);
  if (event.kind == ClientEvent::Kind::connected) has_connected_ = true;
  // A server's reason for refusing the connection is more useful than "nothing listens there".
  if (is_failure && (failure_.empty() || client::tells_of_no_server(failure_))) {
    failure_ = event.message;
  }
}

void UnreachableNotice::print_unless_connected() {
  std::unique_lock lock(mutex_);
  if (has_connected_) return;
  const std::string line = failure_.empty()
                               ? "no answer from " + endpoints_ + " yet; still trying"
                               : "cannot reach the cluster (" + failure_ + "); still trying";
  lock.unlock();
  print_(printable(line));
}

}  // namespace conclave::runner
