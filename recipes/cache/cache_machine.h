#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "conclave/cache/key_view.h"
#include "conclave/machine/prefix_follower.h"

namespace conclave::cache {

constexpr std::int64_t kPageKeysMax = 5000;

struct State {
  KeyView view;
  std::uint64_t loads = 0;
  std::uint64_t synced = 0;  // the number of the latest sync() that has ended
  bool is_watching = false;
  Instant answered_at = Instant::min();
  std::optional<Error> problem;

  bool is_refused() const { return problem && !machine::is_transient(problem->code); }
  // Returns nullopt while the sync() with that number has to wait.
  std::optional<Result<KeyView>> sync_result(std::uint64_t number) const;
};

// Applies a PrefixFollower's updates to a view, and finds out when the view has caught up.
//
// A sync reads the store's revision, and ends when the view has reached it. But the watch is silent
// if only other keys have changed. So a second read fetches the range's key count and latest write.
// If the view includes that write and has the same number of keys, it equals the store.
class CacheMachine final : public machine::FollowingMachine<> {
 public:
  explicit CacheMachine(const machine::FollowOptions& options)
      : FollowingMachine(options), range_{.key = options.key, .range_end = options.range_end} {}

  // The callers number their syncs in the order in which they began.
  void sync(Instant now, std::uint64_t number);
  void on_cluster(Instant now, std::uint64_t id) { follower_.on_cluster(now, id); }
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): the driver knows this class
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& response);
  Instant timer() const { return std::min(follower_.timer(), retry_at_); }
  const State& state() const { return state_; }

 private:
  // The reads for all syncs up to `number`. Syncs that begin later need newer reads.
  struct Round {
    std::uint64_t number = 0;
    std::int64_t seen = 0;            // revision() when the round began
    std::int64_t goal = 0;            // the store's revision, or 0 until it is known
    std::optional<GetResult> keys{};  // the response to the second read
  };

  void take_updates(Instant now) override;
  void take(Instant now, const machine::Loaded& loaded) override;
  void take(Instant now, const machine::Advanced& advanced) override;
  void take(Instant, const machine::FollowFailed&) override {}  // problem() has the error
  void on_sync_read(Instant now, const Result<GetResult>& response);
  void advance_sync(Instant now);
  std::int64_t revision() const { return std::max(state_.view.revision(), equal_at_); }

  Get range_;
  State state_;
  std::int64_t page_keys_ = 100;

  std::uint64_t asked_ = 0;  // the number of the latest sync
  std::optional<Round> round_;
  // The id of the latest sync read. These ids are higher than all of the follower's request ids.
  static constexpr std::uint64_t kFirstRequest = std::uint64_t{1} << 63;
  std::uint64_t request_ = kFirstRequest;
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  // The view is known to equal the store at this revision. Earlier events may still arrive, for
  // keys that were created and deleted again. Applying them would bring those keys back.
  std::int64_t equal_at_ = 0;
};

}  // namespace conclave::cache
