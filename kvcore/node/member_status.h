#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>

#include "conclave/base/metrics.h"
#include "conclave/front/request_handler.h"
#include "conclave/replica/replica.h"

namespace conclave::server {

// Publishes the replica's state to other threads, to the metrics and to the log. Any thread may
// read the atomic flags and call why_not_joined(). Only the thread that drives the replica may call
// the other methods.
class MemberStatus {
 public:
  // Call this after each step of the replica.
  void update(const replica::Replica& replica, bool has_failed, Instant now);
  // Logs when the NOSPACE alarm or a stall begins or ends, and when this Raft leader steps down.
  void report_changes(const replica::Replica& replica,
                      const std::function<void(const std::string&)>& notice);
  void write_metrics(MetricsText& text) const;

  // Node and RequestHandler document these values, in their methods of the same names.
  std::atomic<bool> is_ready{false};
  std::atomic<bool> needs_credentials{false};
  std::atomic<front::Login> login{front::Login::unknown};
  std::atomic<bool> has_leader{true};
  std::atomic<bool> is_cut_off{false};
  std::atomic<bool> is_learner{false};
  std::string why_not_joined() const;

 private:
  mutable std::mutex mutex_;  // guards why_not_joined_
  std::string why_not_joined_ = "this member is starting";
  bool has_joined_ = false;
  bool is_short_of_space_ = false;
  replica::Stall stall_;
  raft::NodeId last_leader_ = 0;
  std::uint64_t abdications_ = 0;
  std::uint64_t leader_changes_ = 0;
  Duration without_leader_{};
  Instant updated_at_{};
};

}  // namespace conclave::server
