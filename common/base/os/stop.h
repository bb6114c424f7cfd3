#pragma once

#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/os/unique_fd.h"

// Waits that a stop request ends.
namespace conclave {

// Sleeps for that long, including time in which the machine is suspended. Returns false as soon as
// a stop is requested.
bool sleep_for(Duration length, const std::stop_token& stop);

// Readable once a stop is requested.
class StopEvent {
 public:
  explicit StopEvent(const std::stop_token& token);
  int fd() const { return event_.get(); }

 private:
  // Runs on the thread that requests the stop, so it must not block.
  struct Raise {
    int fd;
    void operator()() const noexcept;
  };
  UniqueFd event_;
  std::stop_callback<Raise> callback_;
};

}  // namespace conclave
