#pragma once

#include "conclave/front/connections/timers.h"

namespace conclave::front {

// Decides whether the client of a connection is still alive, and whether it pings too often. Pure:
// the caller reports events and passes the time.
class Liveness {
 public:
  // Zero: the server never pings, or there is no limit.
  struct Limits {
    Clock::duration ping_interval_min{};  // between two pings of the client
    Clock::duration ping_interval{};      // of silence, after which the server pings
    Clock::duration ping_timeout{};       // for the answer to the server's ping
  };
  enum class Verdict { fine, ping, gone };

  Liveness(const Limits& limits, Time now) : limits_(limits), heard_at_(now) {}

  void on_received(Time now) { heard_at_ = now; }

  // Call it for each ping of the client; `answers` counts the parts of answers sent so far. Returns
  // false if the client pings too often. As in gRPC, two pings may come early, and the first ping
  // after a part of an answer is always allowed.
  bool allows_ping(Time now, std::uint64_t answers);

  // Says whether to ping the client now, or to cut the connection. Call it regularly.
  Verdict judge(Time now);

 private:
  static constexpr int kEarlyPingsMax = 2;

  const Limits limits_;
  Time heard_at_;
  Time pinged_at_{};         // the server's last ping; zero: none yet
  Time client_pinged_at_{};  // the client's last ping; zero: none yet
  std::uint64_t answers_ = 0;
  int early_pings_ = 0;
};

}  // namespace conclave::front
