#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "conclave/client/client.h"

namespace conclave::runner {

// Prints one notice if no member has responded within a second. Without the notice, the command
// would seem to hang, because a request keeps retrying until --command-timeout. This class is
// thread-safe. Create it with std::make_shared, because its timer shares the ownership.
class UnreachableNotice : public std::enable_shared_from_this<UnreachableNotice> {
 public:
  using Printer = std::function<void(const std::string& line)>;

  // `print` runs on a thread of its own.
  UnreachableNotice(std::string endpoints, Printer print)
      : endpoints_(std::move(endpoints)), print_(std::move(print)) {}

  // Starts the one-second timer, unless it has been started. Call this just before the first
  // request, because the client reports no event while an address is merely silent.
  void start_timer();
  // Call this from ClientOptions::on_event. A failure starts the timer; a connection cancels it.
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
