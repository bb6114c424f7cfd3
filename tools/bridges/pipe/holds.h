#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <sys/types.h>

#include "conclave/election/election.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/machine/wait_list.h"
#include "conclave/pipe/calls.h"
#include "conclave/pipe/jobs.h"
#include "conclave/pipe/subprocesses.h"
#include "conclave/pipe/tasks.h"
#include "conclave/semaphore/permit.h"
#include "conclave/session/session.h"

namespace conclave::pipe_bridge {

SessionOptions session_options(const ServeOptions& options);

// Manages the program's holds: its locks, leaderships, permits, tasks and runs of jobs. A hold has
// the id of the request that acquired it. All holds share one session, which is opened on demand.
class Holds {
 public:
  explicit Holds(Calls& calls);

  // These handle the operations of the same names. On an error, the caller must send the reply.
  Result<void> lock(Call& call, Request& request);
  Result<void> lock_all(Call& call, Request& request);
  Result<void> once(Call& call, Request& request);
  Result<void> campaign(Call& call, Request& request);
  Result<void> semaphore(Call& call, Request& request);
  Result<void> take(Call& call, Request& request);
  Result<void> heartbeat(Call& call, Request& request);
  Result<void> downgrade(const Call& call, Request& request);
  Result<void> guard_subprocesses(const Call& call, Request& request);
  Result<void> guard_thread(const Call& call, Request& request);
  Result<void> commit_and_release(const Call& call, Request& request);
  Result<void> access_checkpoint(const Call& call, Request& request);

  bool has(RequestId id) const { return held_.contains(id); }
  // Returns hold `id`, which must exist, as a Leadership, or nullptr if it is another kind of hold.
  const Leadership* term(RequestId id) const {
    return std::get_if<Leadership>(held_.at(id).handle.get());
  }
  // Releases hold `id`. For a permit's run or a task, `outcome` is the result, such as "failed".
  void release(const Call& call, RequestId id, const std::string& outcome, std::string reason);
  // Returns a transaction guarded by hold `id`. Errors: not_held; refused during a downgrade.
  Result<GuardedTxn> txn(RequestId id) const;
  // Fails if `key` is directly under the name of a lock or an election that the program uses,
  // because a leased key there would count as a holder. note_write() guards the reverse order: it
  // records a leased key, so that acquiring the name above that key fails.
  Result<void> check_attachment(const std::string& key) const;
  void note_write(const std::string& key, bool is_attached);
  // Opens the session if needed, and passes its lease id, or the error, to `done`.
  void await_lease(const Call& call, const Handler<LeaseId>& done);
  // Returns the open session. Call this only from the `done` callback of await_lease().
  Session& session() const { return *session_; }
  // Sends the event `lost` for each lost hold. Returns the time until which the others are valid.
  std::int64_t valid_until_ns();
  // If the cluster is refusing to renew the session, returns the cluster's error.
  std::optional<Error> refusal() const;
  // Terminates the subprocesses of the holds that are about to be lost. A timer calls this method.
  // Code that blocks the loop thread must call it too.
  void watch_subprocesses();
  // Terminates the guarded subprocesses, and then releases all holds at once.
  void close(std::function<void()> done);
  // Closes the task workers. Call this on the main thread, after close().
  void close_workers() { workers_.close(); }

 private:
  using Handle = std::variant<ReadWriteLock, MultiLock, Leadership, Permit, HeldTask, HeldRun>;
  // A function that tries to acquire a hold. If the deadline has passed, it tries without waiting.
  using Attempt = std::function<void(Session&, AsyncOptions, Handler<Handle>)>;
  struct Wait;
  using WaitPointer = std::shared_ptr<Wait>;
  struct Hold {
    std::shared_ptr<Handle> handle;
    std::string what;  // describes the hold in messages, such as "the lock deploy"
    std::optional<Duration> heartbeat{};
    std::vector<std::string> run_keys{};  // for a permit with a run id, the run and checkpoint keys
    std::shared_future<void> last_use{};  // becomes ready when the last use_hold() call ends
    std::uint64_t mark = 0;               // the mark on subprocesses started under the hold, or 0
    std::optional<GuardedThread> thread{};
    Instant heartbeat_due = Instant::max();
    bool is_running_short = false;  // the hold expires soon, but `thread` has no subprocess
  };

  Result<void> acquire(const Call& call, Request& request, const char* kind, Attempt attempt,
                       std::vector<std::string> run_keys = {});
  Result<void> note_queue(const std::string& name);
  // Opens a session if none is valid, and calls `done` with the result. It tries only once.
  void with_session(const std::stop_token& stop, std::optional<Instant> deadline,
                    const Handler<void>& done);
  void await_session(const WaitPointer& wait);
  void open_session();
  void queue(const WaitPointer& wait);
  void go_on(const WaitPointer& wait, const Error& error, std::optional<Duration> pause);
  void fail(const Wait& wait, Error error);
  void keep(const Wait& wait, Hold hold);
  HeldTask* task(RequestId id) const { return std::get_if<HeldTask>(held_.at(id).handle.get()); }
  // These wrap an attempt, so that a wait without a timeout fails instead of deadlocking on a hold
  // of the caller, or of an enclosing command such as `conclave lock`. `check` may block.
  Attempt after_check(std::function<Result<void>()> check, Attempt attempt);
  Attempt unless_nested(const std::vector<std::string>& names, bool shared, Attempt attempt);
  Attempt unless_own_weight_blocks(const std::string& name, std::int64_t own_weight,
                                   std::int64_t weight, Attempt attempt);
  void expect_heartbeat(Hold& hold);
  void watch_at(Instant when);
  void watch(RequestId id);
  void lose(RequestId id);
  void give_back(RequestId id, Handler<void> done);
  // Runs `work`, which may block, and answers `call` with its result. Calls on the same hold run in
  // request order, so an older checkpoint cannot overwrite a newer one.
  template <class Kind>
  void use_hold(const Call& call, Hold& hold, std::function<Result<Json>(Kind&)> work);
  // If hold `id` is a job's or a permit's run, removes it, passes it to `end`, and returns true.
  template <class End>
  bool end_if_run(const Call& call, RequestId id, const End& end);

  Calls& calls_;
  std::shared_ptr<Session> session_;
  LeaseId former_lease_ = 0;
  pid_t guarded_ = 0;  // the process whose subprocesses are terminated if it dies, or 0 for none
  // Maps a recently used name to the leased key under it, or to "" if it names a lock or election.
  std::map<std::string, std::string> names_;
  bool is_opening_ = false;
  std::uint64_t openings_ = 0;  // counts the finished attempts to open a session
  Error open_error_;
  std::shared_ptr<machine::WaitList> waits_;  // requests waiting for a session or for a retry
  Workers workers_;
  std::map<RequestId, Hold> held_;
  std::list<Termination> endings_;
  Executor::TimerId watch_timer_ = 0;
  Instant watch_at_ = Instant::max();
  bool has_warned_of_mark_ = false;
};

}  // namespace conclave::pipe_bridge
