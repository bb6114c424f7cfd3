#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/election/leader.h"
#include "conclave/session/handler.h"
#include "conclave/store/store.h"

namespace conclave {

struct LeaderCacheOptions {
  // If false, the cache tracks only who leads, and needs no permission to read the leader's state.
  bool with_state = true;
  Timeout open_timeout = std::chrono::seconds(30);
};

struct LeaderView {
  std::optional<Leader> leader{};  // nullopt if nobody leads, or before the cache's first read
  // The state that `leader` has published in this term, if any; see Leadership::publish().
  std::optional<std::string> state{};
  // True if the cache's watch is running, and the cluster has answered within the last 10 s. The
  // cache polls the cluster every 5 s, so it takes several seconds to notice an outage.
  bool current = false;
  // Set while the cluster is unreachable or refuses reads; the cache keeps retrying. If the user
  // may read the leader but not its state, this error names the missing permission. In that case
  // `state` is nullopt, and `current` stays true.
  std::optional<Error> problem{};
};

// Caches an election's current leader and the state that it has published. You need not provide a
// session or a thread. To see every leader in order, use an Observer (election.h) instead.
//
// Promises: a view never pairs a `leader` with a `state` from another term. While the cluster is
// unreachable, the cache keeps the last view, with `current` false. Afterwards the cache catches
// up, even if the store has been compacted, wiped or restored.
//
// Caveats. The view always lags a little, so the leader may already have been replaced. A Candidate
// appears as `leader` while its on_leader callback is still running. To know that it is ready, wait
// until it publishes a `state`. When a term ends, `state` may be cleared just before `leader` is.
//
// Permissions: read access to "<name>/", and with `with_state` also to "+elect/<name>/state".
//
// Any thread may call the methods. The Client (or Store) should outlive the cache. A moved-from
// cache may only be destroyed or assigned to.
//
//   Result<LeaderCache> masters = LeaderCache::open(client, "master");
//   if (!masters) return masters.error();
//   const LeaderView view = masters->view();
//   if (view.leader && view.state == "ready") forward(request, view.leader->value);
class LeaderCache {
 public:
  // Blocks until the view is `current`. Fails with timed_out or unavailable if the cluster does not
  // answer in time. Other errors include cancelled, invalid_argument and permission_denied.
  static Result<LeaderCache> open(Store& store, const std::string& name,
                                  const LeaderCacheOptions& options = {},
                                  const std::stop_token& stop = {});
  // Does not block, so a program can start while the cluster is unreachable. The view is empty and
  // not `current` until the cluster has answered. Errors appear in the view's `problem`.
  LeaderCache(Store& store, const std::string& name, const LeaderCacheOptions& options = {});

  LeaderCache(LeaderCache&& other) noexcept = default;
  LeaderCache& operator=(LeaderCache&& other) noexcept;
  ~LeaderCache();

  // Returns the newest view from memory, without asking the cluster.
  LeaderView view() const;

  // Blocks until the view differs from `seen`, and returns the new view. It compares `leader`,
  // `state`, `current`, and whether `problem` is set. A slow caller misses intermediate views. Pass
  // an empty view in the first call. Fails with cancelled if `stop` is requested, with timed_out at
  // `deadline`, and with cancelled or invalid_argument if the Client is gone.
  Result<LeaderView> next(const LeaderView& seen, const std::stop_token& stop = {},
                          std::optional<Instant> deadline = {}) const;
  // Like next(), but calls `done`; see session/handler.h. Destroying the cache cancels the wait.
  void async_next(LeaderView seen, AsyncOptions options, Handler<LeaderView> done) const;

 private:
  class Core;

  std::shared_ptr<Core> core_;
};

}  // namespace conclave
