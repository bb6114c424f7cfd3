#pragma once

#include <stop_token>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/stop.h"

namespace conclave {

// A descriptor that becomes readable once a stop is requested, for use with poll().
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
