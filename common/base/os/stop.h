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

// A stop token that fires as soon as one of two others does.
class EitherStop {
 public:
  EitherStop(const std::stop_token& one, const std::stop_token& other)
      : one_(one, Forward{&source_}), other_(other, Forward{&source_}) {}
  std::stop_token token() const { return source_.get_token(); }

 private:
  struct Forward {
    std::stop_source* source;
    void operator()() const noexcept { source->request_stop(); }
  };
  std::stop_source source_;
  std::stop_callback<Forward> one_;
  std::stop_callback<Forward> other_;
};

}  // namespace conclave
