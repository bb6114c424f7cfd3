#include "conclave/runner/supervisor/unreachable_notice.h"

#include <chrono>
#include <csignal>
#include <thread>

#include "conclave/base/text/display.h"
#include "conclave/client/core/failure_text.h"

namespace conclave::runner {

void UnreachableNotice::start_timer() {
  const std::lock_guard lock(mutex_);
  if (has_connected_ || std::exchange(has_started_, true)) return;
  // The verb may block its signals only later, and the new thread must not receive any of them.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, &before);
  std::thread([self = shared_from_this()] {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    self->print_unless_connected();
  }).detach();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void UnreachableNotice::observe(const ClientEvent& event) {
  const bool is_failure = event.kind == ClientEvent::Kind::disconnected;
  if (is_failure) start_timer();
  const std::lock_guard lock(mutex_);
  if (event.kind == ClientEvent::Kind::connected) has_connected_ = true;
  // A server that refuses the connection says more than an address without a server.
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
