#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// Watches a prefix through one member after another, each time from where it was, and compares the
// events with the history: each comes once, in order, none is left out, and a revision is never
// split. Progress is reported only for events that were delivered, and never goes back. Revisions
// are reported as compacted only if they are.
class WatchClient {
 public:
  WatchClient(Cluster& cluster, std::string prefix);

  void start();
  void stop() { stopped_ = true; }  // stays at its revision
  // Checks that every event was delivered.
  void check_complete() const;
  std::uint64_t event_count() const { return event_count_; }

 private:
  void open();
  void leave();
  void on_response(const etcdserverpb::WatchResponse& response);
  void check_events(const etcdserverpb::WatchResponse& response);
  void check_previous(const mvccpb::Event& event) const;
  bool matches(const mvccpb::Event& event) const { return event.kv().key().starts_with(prefix_); }

  Cluster& cluster_;
  const std::string prefix_;
  std::string prefix_end_;
  SimNode* node_ = nullptr;
  watch::StreamId stream_ = 0;
  std::uint64_t turn_ = 0;  // increases with each stream
  std::int64_t next_ = 1;
  std::uint64_t event_count_ = 0;
  bool stopped_ = false;
};

}  // namespace conclave::sim
