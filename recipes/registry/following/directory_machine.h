#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/registry/following/directory_copy.h"
#include "conclave/registry/following/directory_state.h"
#include "conclave/store/store.h"

namespace conclave::registry {

struct DirectoryConfig {
  std::string service{};  // empty: all
  Duration publish_interval{};
  KeepRule keep{};
  InstanceSelector selector{};
  bool is_for_gateway = false;  // see DirectoryOptions
};

// The keys that a directory of `service` follows.
inline std::string followed_prefix(const std::string& service) {
  return service.empty() ? registry_prefix() : service_prefix(service);
}

// A new view for everybody.
struct Published {
  std::shared_ptr<const DirectoryView> view;
};

// The machine of a directory: follows the range of its services and publishes a view of it, at once
// after a quiet time, and then not more often than every publish_interval.
class DirectoryMachine final : public machine::FollowingMachine<machine::SendTxn, Published> {
 public:
  // The machine serves `copy` until the store responds. If `recent` is set, instances that are in
  // the copy but not in the store count as missing (directory_state.h).
  DirectoryMachine(DirectoryConfig config, std::optional<DirectoryCopy> copy = {},
                   bool recent = false);

  void start(Instant now) override;
  // To be called before each answer and notice, with the id of the cluster that gave it; 0: not
  // known.
  void on_cluster(Instant now, std::uint64_t cluster_id);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  Instant timer() const;

  // False: all that is known is from the copy.
  bool live() const { return live_; }
  // When the store last answered; Instant::min(): never.
  Instant heard_at() const { return heard_at_; }
  std::uint64_t reloads() const { return reloads_; }  // see DirectoryStatus
  const std::optional<Error>& problem() const { return follower_.problem(); }
  // Returns the current state for writing to disk. The caller sets the timestamp.
  DirectoryCopy copy() const;

 private:
  void take_updates(Instant now) override;
  void take(Instant now, const machine::Loaded& loaded) override;
  void take(Instant now, const machine::Advanced& advanced) override;
  void take(Instant, const machine::FollowFailed&) override {}  // problem() has it
  bool distrusts(Instant now, const machine::Loaded& loaded) const;
  bool needs_other_services() const;
  void read_other_services(Instant now);
  void publish(Instant now);
  bool brings_back_missing(const DirectoryView& view) const;

  DirectoryConfig config_;
  DirectoryState state_;
  bool begun_with_copy_ = false;
  bool copy_recent_ = false;
  std::uint64_t cluster_id_ = 0;        // the cluster that responded last
  std::uint64_t state_cluster_id_ = 0;  // the cluster that state_ came from
  bool live_ = false;
  Instant started_at_{};

  std::uint64_t reloads_ = 0;
  Instant heard_at_ = Instant::min();

  Instant reads_others_at_ = Instant::min();  // Instant::max() while that read is unanswered
  bool is_view_held_ = false;                 // until that read is answered
  std::shared_ptr<const ServiceView> published_service_;

  Instant published_at_ = Instant::min();
  Instant publish_at_ = Instant::max();
};

}  // namespace conclave::registry
