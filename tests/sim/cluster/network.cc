#include "tests/sim/cluster/network.h"

#include <algorithm>

namespace conclave::sim {

void SimNetwork::send(raft::NodeId from, raft::NodeId to, std::uint64_t data_incarnation, Lane lane,
                      std::string bytes) {
  if (diverted_.contains({from, to})) return;
  if (lane == Lane::bulk && chokes({from, to}, bytes.size())) return;
  if (!is_open(from, to) || unlucky(weather_.lost)) {
    if (world_.chance(1, 2)) report_loss(from, to);
    return;
  }
  if (unlucky(weather_.doubled)) put_on_link({from, to}, lane, {data_incarnation, bytes});
  put_on_link({from, to}, lane, {data_incarnation, std::move(bytes)});
}

bool SimNetwork::chokes(Link link, std::size_t bytes) {
  if (bytes > 1400 && is_narrow(link) && choked_.insert(link).second) {
    world_.after(std::chrono::seconds(4), [this, link] {
      choked_.erase(link);
      report_loss(link.first, link.second);
    });
  }
  return choked_.contains(link);
}

void SimNetwork::put_on_link(Link link, Lane lane, Packet packet) {
  Instant arrival = world_.now() + usual_delay();
  if (unlucky(weather_.delayed)) arrival += world_.between(Duration(0), weather_.delay_max);
  if (unlucky(weather_.overtaken)) {
    arrival += world_.between(Duration(0), std::chrono::milliseconds(30));
  } else {
    Instant& last = last_arrival_[link];
    arrival = last = std::max(arrival, last);
  }
  world_.at(arrival, [this, link, lane, packet = std::move(packet)]() mutable {
    arrive(link, lane, std::move(packet));
  });
}

void SimNetwork::arrive(Link link, Lane lane, Packet packet) {
  if (const auto stalled = stalled_.find({link, lane}); stalled != stalled_.end()) {
    stalled->second.push_back(std::move(packet));
    return;
  }
  // Messages under way when a link is cut are lost with it.
  if (is_open(link.first, link.second)) {
    deliver(link.first, link.second, packet.data_incarnation, packet.bytes);
  }
}

void SimNetwork::release(raft::NodeId from, raft::NodeId to) {
  for (const Lane lane : {Lane::control, Lane::bulk}) {
    auto stalled = stalled_.extract({{from, to}, lane});
    if (stalled.empty()) continue;
    for (Packet& packet : stalled.mapped()) put_on_link({from, to}, lane, std::move(packet));
  }
}

void SimNetwork::join_all() {
  cut_.clear();
  narrow_.clear();
  choked_.clear();
  while (!stalled_.empty()) {
    const Link link = stalled_.begin()->first.first;
    release(link.first, link.second);
  }
}

}  // namespace conclave::sim
