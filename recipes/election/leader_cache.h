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
  // False: follow only who leads, which needs no right to read the state.
  bool with_state = true;
  // How long open() waits for the cluster.
  Timeout open_timeout = std::chrono::seconds(30);
};

// What a LeaderCache knows about its election.
struct LeaderView {
  std::optional<Leader> leader{};  // nullopt: nobody leads, or the cache has read nothing yet
  // What this leader has published in this term; see Leadership::publish(). nullopt: nothing yet.
  std::optional<std::string> state{};
  // True if the cache is following the changes, and the cluster has answered within the last 10 s.
  // The cache asks every 5 s, so it takes several seconds to notice an outage.
  bool current = false;
  // Why the cluster does not answer, or refuses to. The cache keeps trying. If the user only lacks
  // the right to read the state, this names the right, `state` is nullopt, and `current` holds.
  std::optional<Error> problem{};
};

// Answers "who leads now?" from this process's memory, with the state that the leader has
// published. It needs no session and no thread of yours. To see every leader in order, use an
// Observer (election.h) instead.
//
// Promises: a view never has the state of another term than its leader's. While the cluster is
// unreachable the last view stays, and is not `current`. The cache then catches up, also after a
// compaction, a wipe or a restore.
//
// Caveats. Even a current view lags a little, so the leader may have been replaced. A Candidate is
// the `leader` before its on_leader has returned; to wait until it is ready, wait for its state.
// When a term ends, its state can disappear a moment before its leader does.
//
// Permissions: read on "<name>/", and for the state on the key "+elect/<name>/state".
//
// Threads: any. Lifetime: the Client (or Store) should outlive it. You may only destroy or assign
// to a moved-from cache.
//
//   Result<LeaderCache> masters = LeaderCache::open(client, "master");
//   if (!masters) return masters.error();
//   const LeaderView view = masters->view();
//   if (view.leader && view.state == "ready") forward(request, view.leader->value);
class LeaderCache {
 public:
  // Blocks until the view is current. Errors: timed_out, unavailable: the cluster did not answer in
  // time; permission_denied and other refusals by the store; cancelled; invalid_argument.
  static Result<LeaderCache> open(Store& store, const std::string& name,
                                  const LeaderCacheOptions& options = {},
                                  const std::stop_token& stop = {});
  // Does not block, so a program can start while the cluster is unreachable. The view is empty and
  // not `current` until the cluster has answered. Errors appear as its `problem`.
  LeaderCache(Store& store, const std::string& name, const LeaderCacheOptions& options = {});

  LeaderCache(LeaderCache&& other) noexcept = default;
  LeaderCache& operator=(LeaderCache&& other) noexcept;
  ~LeaderCache();

  // The newest view. It does not ask the cluster.
  LeaderView view() const;

  // Blocks until the view differs from `seen`, and returns it: the leader, its state or `current`
  // has changed, or a problem has begun or ended. A slow caller skips the views in between. Begin
  // with an empty view. Errors: cancelled: `stop` was requested; timed_out: `deadline` has passed;
  // cancelled or invalid_argument: the Client was destroyed.
  Result<LeaderView> next(const LeaderView& seen, const std::stop_token& stop = {},
                          std::optional<Instant> deadline = {}) const;
  // The same with a handler; see session/handler.h. Destroying the cache cancels the wait.
  void async_next(LeaderView seen, AsyncOptions options, Handler<LeaderView> done) const;

 private:
  class Core;

  std::shared_ptr<Core> core_;
};

}  // namespace conclave
