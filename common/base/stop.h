#pragma once

#include <stop_token>

#include "conclave/base/timeout.h"

// What a service needs to shut down:
//
//   const std::stop_token stop = stop_on_signals();
//   while (sleep_for(std::chrono::seconds(1), stop)) work();
namespace conclave {

// Returns a token that fires when the process gets SIGTERM or SIGINT. Every call returns the same
// token, on any thread. The first call replaces the handlers of both signals, and starts a thread;
// it throws a Failure if the system has none to spare.
//
// A second SIGINT ends the process at once, and so does either signal in a child that is forked
// afterwards. A signal that the process ignores stays ignored.
std::stop_token stop_on_signals();

// Sleeps for `length`, including time in which the host is suspended. Returns false as soon as
// a stop is requested.
bool sleep_for(Timeout length, const std::stop_token& stop);

// A stop token that fires as soon as either of two tokens does, such as a lock's lost() and
// stop_on_signals(). Keep the object while you use the token: its destructor fires the token.
class EitherStop {
 public:
  EitherStop(const std::stop_token& one, const std::stop_token& other)
      : one_(one, Forward{&source_}), other_(other, Forward{&source_}) {}
  ~EitherStop() { source_.request_stop(); }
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
