#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include <boost/intrusive/list.hpp>

#include "conclave/front/calls/calls.h"
#include "conclave/front/connections/connection.h"
#include "conclave/front/connections/cut_log.h"
#include "conclave/front/connections/loop.h"

namespace conclave::front {

// The open connections of a front: checks them regularly, ends those that hold too much memory, and
// closes them in an orderly way. Use it on the loop's thread only.
class Connections {
 public:
  // While `open_max` connections are open, new ones are closed at once.
  Connections(Loop& loop, std::shared_ptr<Calls> calls, std::uint64_t open_max)
      : loop_(loop), calls_(std::move(calls)), open_max_(open_max) {}

  // Begins the regular checks of calls and connections.
  void start();
  void add(std::unique_ptr<Socket> socket, const Service& service, bool needs_login);

  struct Closed {
    std::function<void()> to_clients;  // called after clients moved; new calls are refused
    std::function<void()> entirely;
  };
  // Ends all calls and connections as Front::shutdown() describes. No more may be added.
  void close(std::chrono::milliseconds patience, Closed closed);

 private:
  // The steps of close(), in order.
  enum class Closing { no, sending_away, answering_calls, closing_connections };

  using Choice = std::vector<std::size_t> (*)(std::span<const ConnectionUsage>,
                                              std::uint64_t bytes_max);

  void turn_away();
  void look_after();
  Time after_turn();
  bool evict(Choice choose);
  void look_after_regularly();
  void close_on();
  bool is_step_done();
  void begin_next_step();

  Loop& loop_;
  const std::shared_ptr<Calls> calls_;
  const std::uint64_t open_max_;
  CutLog cut_log_{calls_->hooks.on_shortage};
  Time quiet_until_ = Time::min();  // of the report that connections are turned away
  boost::intrusive::list<Connection, boost::intrusive::constant_time_size<false>> open_;

  Closing closing_ = Closing::no;
  Closed closed_;
  std::chrono::milliseconds patience_{};
  Time step_ends_{};
  std::uint64_t calls_received_ = 0;
  Time last_call_at_{};  // approximate arrival time of the last call
};

}  // namespace conclave::front
