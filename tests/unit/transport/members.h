#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/transport/links.h"

#include "tests/support/process.h"

namespace conclave::transport {

constexpr std::uint64_t kCluster = 0xc1;
// The beginning of the packets that Member::reach() sends. Recorder keeps them apart from the
// tests' packets.
constexpr std::string_view kKnock = "knock ";

// Records the events of a member. Tests read them with wait_for() or look(), which hold the lock.
class Recorder final : public Events {
 public:
  // Set before the links start.
  std::function<LinkCheck(const Identity&, MemberId)> refusing;
  std::function<std::unique_ptr<SnapshotSink>(const Identity&)> sink_maker;
  Level lowest_level = kFirstLevel;

  std::vector<std::string> packets;
  std::set<std::string> knocks;
  std::map<MemberId, int> openings;
  std::map<MemberId, int> openings_since_parting;
  std::map<MemberId, int> losses;
  std::map<MemberId, int> gone_counts;
  std::map<MemberId, int> acceptances;
  std::map<MemberId, int> fallbacks;
  std::vector<std::pair<MemberId, LinkRefusal>> refusals;
  std::vector<std::pair<MemberId, std::string>> failures;  // the arguments of not_reached()

  template <class Condition>
  bool wait_for(Condition condition) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, std::chrono::seconds(60), condition);
  }
  template <class Reading>
  auto look(Reading reading) {
    const std::lock_guard lock(mutex_);
    return reading();
  }
  // Makes received() block until let_go().
  void block() {
    const std::lock_guard lock(mutex_);
    blocked_ = true;
  }
  void let_go() {
    const std::lock_guard lock(mutex_);
    blocked_ = false;
    changed_.notify_all();
  }

  void received(const Identity& from, std::string packet) override {
    std::unique_lock lock(mutex_);
    CONCLAVE_CHECK(from.cluster_id == kCluster, "a packet from another cluster");
    changed_.wait(lock, [this] { return !blocked_; });
    if (packet.starts_with(kKnock)) {
      knocks.insert(std::move(packet));
    } else {
      packets.push_back(std::move(packet));
    }
    changed_.notify_all();
  }
  void reached(MemberId peer) override {
    change([&] {
      ++openings[peer];
      ++openings_since_parting[peer];
    });
  }
  void parted(MemberId peer) override {
    change([&] { openings_since_parting[peer] = 0; });
  }
  void unreachable(MemberId peer) override {
    change([&] { ++losses[peer]; });
  }
  void gone(MemberId peer) override {
    change([&] { ++gone_counts[peer]; });
  }
  void not_reached(MemberId peer, std::string reason) override {
    change([&] { failures.emplace_back(peer, std::move(reason)); });
  }
  void fell_back(MemberId peer, const std::string&) override {
    change([&] { ++fallbacks[peer]; });
  }
  void refused(MemberId peer, LinkRefusal refusal) override {
    change([&] { refusals.emplace_back(peer, std::move(refusal)); });
  }
  void accepted(MemberId peer) override {
    change([&] { ++acceptances[peer]; });
  }
  LinkCheck check_peer(const Identity& from, MemberId to) override {
    return refusing ? refusing(from, to) : LinkCheck();
  }
  LinkCheck check_level(MemberId, Level level) override {
    if (level >= lowest_level) return {};
    return LinkRefusal{"level " + std::to_string(level)};
  }
  std::unique_ptr<SnapshotSink> snapshot_begins(const Identity& from) override {
    return sink_maker ? sink_maker(from) : nullptr;
  }
  std::string description() override { return "as the cluster is"; }

 private:
  template <class Change>
  void change(Change change) {
    const std::lock_guard lock(mutex_);
    change();
    changed_.notify_all();
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  bool blocked_ = false;
};

// A port that the system chose could go to another test while a member is stopped.
inline std::string free_url(const std::string& scheme) {
  return scheme + "://127.0.0.1:" + std::to_string(test::free_port());
}

// A member in this process.
class Member {
 public:
  explicit Member(MemberId id) {
    options.self = {kCluster, id, id * 10};
    options.listen_urls = {free_url("http")};
  }
  ~Member() {
    events.let_go();
    stop();
  }
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  Options options;
  Recorder events;
  std::unique_ptr<Links> links;

  MemberId id() const { return options.self.member; }
  const std::string& url() const { return options.listen_urls.front(); }
  Peer as_peer() const { return {id(), {url()}}; }

  // After a restart, the member keeps its port.
  void start() {
    auto started = Links::start(options, events);
    CONCLAVE_CHECK(started.has_value(), started ? "" : started.error().message);
    links = *std::move(started);
    options.listen_urls = links->urls();
  }
  void stop() {
    links.reset();
    // A member that stops reports no parting.
    events.look([&] { events.openings_since_parting.clear(); });
  }

  // Sends on both lanes until the other member has received a packet on each.
  void reach(Member& other) {
    for (const Lane lane : {Lane::control, Lane::bulk}) {
      const std::string knock =
          std::string(kKnock) + std::to_string(id()) + ' ' + std::to_string(++knocks_);
      while (!other.events.look([&] { return other.events.knocks.contains(knock); })) {
        links->send(other.id(), lane, knock);
        std::this_thread::sleep_for(std::chrono::milliseconds(2));
      }
    }
  }

  // Packets pass as soon as either member has dialled, but a member finds only a peer gone that it
  // has dialled itself. So this waits for four links: two lanes, dialled by both members.
  void await_all_links(MemberId other) {
    CONCLAVE_CHECK(events.wait_for([&] { return events.openings_since_parting[other] >= 4; }),
                   "the two members have not both dialled");
  }

 private:
  int knocks_ = 0;
};

// Makes the two members each other's peers, and waits for links both ways.
inline void connect(Member& a, Member& b) {
  a.links->set_peers({b.as_peer()});
  b.links->set_peers({a.as_peer()});
  a.await_all_links(b.id());
  b.await_all_links(a.id());
  a.reach(b);
  b.reach(a);
}

}  // namespace conclave::transport
