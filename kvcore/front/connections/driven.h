#pragma once

#include <chrono>
#include <functional>

namespace conclave::front {

// A handler whose background work can run on a front's thread. The handler uses its own thread
// until a front attaches. Attaching saves two thread handoffs per request.
class Driven {
 public:
  virtual ~Driven() = default;

  struct Host {
    // Asks the host to call drive(). Called on any thread; must neither block nor call back.
    std::function<void()> wake;
    // Tells the host that the driving thread is blocked on a stalled disk, so another thread must
    // attach and take over. Called on any thread; must not block, and does nothing if drive() has
    // returned meanwhile. One call may race with detach(), so the host must outlive the last
    // drive().
    std::function<void()> replace;
    // Asks the host to call take_input() for as long as the descriptor is readable, or to stop
    // that. Called on any thread; must neither block nor call back. May be empty.
    std::function<void(int descriptor, bool is_wanted)> watch{};
    // Sends the answers that the host has so far. Called within drive(). May be empty.
    std::function<void()> flush{};
  };

  // Makes the calling thread the only one that may call drive().
  virtual void attach(Host host) = 0;

  // Reads what Host::watch has found. The host calls drive() next.
  virtual void take_input() {}

  // Does the work that is due. Returns the time at which to call it again, unless Host::wake asks
  // for that earlier. May block for a sync of the log, if that is the quickest way to an answer and
  // no other call waits. If the sync hangs, it calls Host::replace().
  virtual std::chrono::steady_clock::time_point drive() = 0;

  // Gives the work back to the handler's own thread, which no longer calls the host. Call it on the
  // thread that attached. A handler that stops detaches by itself.
  virtual void detach() = 0;
};

}  // namespace conclave::front
