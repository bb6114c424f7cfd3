#pragma once

#include <cstdint>
#include <string>

namespace conclave::api {

// The memory budget for the response of one call. The code that passes the call to the node
// implements it (front/memory/call_room.h), and the node consults it while it builds a long
// response.
//
// Threads: the one that drives the node. Lifetime: until the call is answered.
class ResponseRoom {
 public:
  enum class Verdict {
    go,
    wait,    // ask again in a few milliseconds
    refuse,  // the response is too large, or nobody waits for it
  };

  // A response below this size needs no budget, so that short reads never wait for memory.
  static constexpr std::uint64_t kShortBytes = 16 << 10;

  // Equal for all calls of one connection, and never 0.
  virtual std::uint64_t client() const = 0;

  // Whether the response may grow by another step.
  virtual Verdict ask() const = 0;
  // Reports that the response now has about `bytes` in all. Until the response is complete, this
  // object may move the records out of its ranges, and store them in a smaller form.
  virtual void grew(std::uint64_t bytes, bool is_complete) = 0;
  // Whether the records of a RangeResponse may go to add_packed(), instead of into the response.
  virtual bool takes_packed() const { return false; }
  // Appends records that are encoded already, each as a field `kvs`.
  virtual void add_packed(std::string&& /*fields*/) {}
  // Frees the response, which the node will make again later.
  virtual void start_over() = 0;
  // Whether encoding and freeing the response would delay other calls.
  virtual bool is_long() const = 0;

 protected:
  ~ResponseRoom() = default;
};

}  // namespace conclave::api
