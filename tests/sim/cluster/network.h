#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/raft/types.h"

#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

// The faults that the network between members does to messages. Chances are in thousandths.
struct Weather {
  std::uint64_t lost = 0;
  std::uint64_t doubled = 0;
  std::uint64_t overtaken = 0;  // leaves the order of its link
  std::uint64_t delayed = 0;    // by up to `delay_max`
  Duration delay_max{};
  std::uint64_t broken = 0;   // streams, at each of their pieces
  std::uint64_t damaged = 0;  // pieces of streams
};

// One-way links between members. A link keeps the order of its messages, except for those that the
// weather picks.
class SimNetwork {
 public:
  enum class Lane { control, bulk };  // as transport::Lane

  explicit SimNetwork(World& world) : world_(world) {}

  // Receives the messages; `data_incarnation` is the sender's.
  std::function<void(raft::NodeId from, raft::NodeId to, std::uint64_t data_incarnation,
                     const std::string& bytes)>
      deliver;
  // Tells the sender that a message is lost, or may be.
  std::function<void(raft::NodeId from, raft::NodeId to)> report_loss;

  void send(raft::NodeId from, raft::NodeId to, std::uint64_t data_incarnation, Lane lane,
            std::string bytes);

  void set_weather(Weather weather) { weather_ = weather; }
  void cut(raft::NodeId from, raft::NodeId to) { cut_.insert({from, to}); }
  void join(raft::NodeId from, raft::NodeId to) { cut_.erase({from, to}); }
  void join_all();
  // The member's paths lose long messages. As with TCP, everything behind such a message is lost
  // too, until the link is given up and made anew.
  void narrow(raft::NodeId member, bool is_narrow) {
    if (is_narrow) narrow_.insert(member);
    if (!is_narrow) narrow_.erase(member);
  }
  // A copy of `to` gets these messages for good.
  void divert(raft::NodeId from, raft::NodeId to) { diverted_.insert({from, to}); }
  // Messages wait, as in the buffers of a connection that outlives a partition, and arrive after
  // release().
  void stall(raft::NodeId from, raft::NodeId to, Lane lane) { stalled_[{{from, to}, lane}]; }
  void stall(raft::NodeId from, raft::NodeId to) {
    for (const Lane lane : {Lane::control, Lane::bulk}) stall(from, to, lane);
  }
  void release(raft::NodeId from, raft::NodeId to);
  bool stalls() const { return !stalled_.empty(); }
  bool breaks_stream() { return unlucky(weather_.broken); }
  bool damages_piece() { return unlucky(weather_.damaged); }
  // No link is cut, and no message is lost, doubled or late.
  bool is_calm() const {
    return cut_.empty() && narrow_.empty() && choked_.empty() && stalled_.empty() &&
           weather_.lost + weather_.doubled + weather_.overtaken + weather_.delayed == 0;
  }
  bool is_open(raft::NodeId from, raft::NodeId to) const { return !cut_.contains({from, to}); }
  bool flows(raft::NodeId from, raft::NodeId to) const {
    return is_open(from, to) && !is_narrow({from, to}) && !choked_.contains({from, to}) &&
           !stalled_.contains({{from, to}, Lane::control}) &&
           !stalled_.contains({{from, to}, Lane::bulk});
  }
  // The delay of one message, or piece of a stream, without the weather.
  Duration usual_delay() {
    return world_.between(std::chrono::microseconds(100), std::chrono::microseconds(600));
  }

 private:
  using Link = std::pair<raft::NodeId, raft::NodeId>;
  struct Packet {
    std::uint64_t data_incarnation;
    std::string bytes;
  };

  bool is_narrow(Link link) const {
    return narrow_.contains(link.first) || narrow_.contains(link.second);
  }
  bool chokes(Link link, std::size_t bytes);
  void put_on_link(Link link, Lane lane, Packet packet);
  void arrive(Link link, Lane lane, Packet packet);
  bool unlucky(std::uint64_t thousandths) {
    return thousandths != 0 && world_.chance(thousandths, 1000);
  }

  World& world_;
  Weather weather_;
  std::set<Link> cut_;
  std::set<Link> diverted_;
  std::set<raft::NodeId> narrow_;
  std::set<Link> choked_;
  std::map<std::pair<Link, Lane>, std::vector<Packet>> stalled_;
  std::map<Link, Instant> last_arrival_;
};

}  // namespace conclave::sim
