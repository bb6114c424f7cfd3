#pragma once

#include <cstdint>

namespace conclave::election {

// Whether a leader's service has prepared for the hand-over that is requested. A request is known
// by the revision of its key. The service works on one request at a time, so each answer belongs to
// the request that it was ordered for, even if another has replaced that one meanwhile.
class Preparation {
 public:
  // Returns whether the service is to get Order::Kind::prepare now.
  bool begin(std::int64_t request) {
    if (state_ == State::running || (state_ != State::none && request == request_)) return false;
    state_ = State::running;
    request_ = request;
    return true;
  }
  void on_answer(bool succeeded) {
    if (state_ == State::running) state_ = succeeded ? State::succeeded : State::failed;
  }
  // A term begins. An order of an earlier term gets no answer any more.
  void forget() { state_ = State::none; }

  bool has_succeeded(std::int64_t request) const {
    return state_ == State::succeeded && request == request_;
  }
  bool has_failed(std::int64_t request) const {
    return state_ == State::failed && request == request_;
  }

 private:
  enum class State : std::uint8_t { none, running, succeeded, failed };
  State state_ = State::none;
  std::int64_t request_ = 0;
};

}  // namespace conclave::election
