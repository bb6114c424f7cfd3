#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/registry/following/directory_copy.h"
#include "conclave/registry/following/directory_state.h"
#include "conclave/store/store.h"

namespace conclave::registry {

using machine::SendGet;
using machine::StartWatch;
using machine::StopWatch;

struct DirectoryConfig {
  std::string service{};  // empty: all
  Duration publish_interval{};
  KeepRule keep{};
  InstanceSelector selector{};
};

// A new view for everybody.
struct Published {
  std::shared_ptr<const DirectoryView> view;
};
using DirectoryAction = std::variant<SendGet, StartWatch, StopWatch, Published>;

// The machine of a directory: follows the range of its services and publishes a view of it, at once
// after a quiet time, and then not more often than every publish_interval.
class DirectoryMachine {
 public:
  // The machine serves `copy` until the store responds. If `recent` is set, instances that are in
  // the copy but not in the store count as missing (directory_state.h).
  DirectoryMachine(DirectoryConfig config, std::optional<DirectoryCopy> copy = {},
                   bool recent = false);

  void start(Instant now);
  // To be called before each answer and notice, with the id of the cluster that gave it; 0: not
  // known.
  void on_cluster(Instant now, std::uint64_t cluster_id);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_timer(Instant now);

  std::vector<DirectoryAction> take_actions();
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
  void take_updates(Instant now);
  void take(Instant now, const machine::Loaded& loaded);
  void take(Instant now, const machine::Advanced& advanced);
  void take(Instant, const machine::FollowFailed&) {}  // problem() has it
  bool distrusts(Instant now, const machine::Loaded& loaded) const;
  void publish(Instant now);

  DirectoryConfig config_;
  std::string prefix_;
  DirectoryState state_;
  bool begun_with_copy_ = false;
  bool copy_recent_ = false;
  std::uint64_t cluster_id_ = 0;        // the cluster that responded last
  std::uint64_t state_cluster_id_ = 0;  // the cluster that state_ came from
  machine::PrefixFollower follower_;
  bool live_ = false;
  Instant started_at_{};

  std::uint64_t reloads_ = 0;
  Instant heard_at_ = Instant::min();

  Instant published_at_ = Instant::min();
  Instant publish_at_ = Instant::max();
  std::vector<DirectoryAction> actions_;
};

}  // namespace conclave::registry
