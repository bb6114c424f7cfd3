#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "conclave/client/client.h"

namespace conclave::runner {

// Tells the user, once, that no member has answered for a second. A request goes on trying for
// --command-timeout, and the command would seem to hang meanwhile.
//
// Threads: any. Make it with std::make_shared, since its timer shares the ownership.
class UnreachableNotice : public std::enable_shared_from_this<UnreachableNotice> {
 public:
  using Printer = std::function<void(const std::string& line)>;

  // `print` runs on a thread of its own.
  UnreachableNotice(std::string endpoints, Printer print)
      : endpoints_(std::move(endpoints)), print_(std::move(print)) {}

  // Begins the second, unless it has begun. The client reports nothing while an address is merely
  // silent, so call this when the first request is about to be sent.
  void start_timer();
  // For ClientOptions::on_event. A failure starts the timer, and a connection cancels the notice.
  void observe(const ClientEvent& event);

 private:
  void print_unless_connected();

  const std::string endpoints_;
  const Printer print_;
  std::mutex mutex_;
  bool has_started_ = false;
  bool has_connected_ = false;
  std::string failure_;  // why a connection could not be made; empty if none has failed
};

}  // namespace conclave::runner
