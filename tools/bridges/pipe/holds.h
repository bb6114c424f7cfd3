#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <sys/types.h>

#include "conclave/election/election.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/machine/wait_list.h"
#include "conclave/pipe/calls.h"
#include "conclave/pipe/tasks.h"
#include "conclave/semaphore/permit.h"
#include "conclave/session/session.h"

namespace conclave::pipe_bridge {

SessionOptions session_options(const ServeOptions& options);

// Locks, leaderships, permits and tasks, each under the id of the request that asked for it. They
// share one session, which is opened again when a request finds it lost.
class Holds {
 public:
  explicit Holds(Calls& calls);

  // The operations of the same names. After an error the call has yet to be answered.
  Result<void> lock(Call& call, Request& request);
  Result<void> campaign(Call& call, Request& request);
  Result<void> semaphore(Call& call, Request& request);
  Result<void> take(Call& call, Request& request);
  Result<void> heartbeat(Call& call, Request& request);
  Result<void> downgrade(const Call& call, Request& request);
  Result<void> guard_subprocesses(const Call& call, Request& request);
  Result<void> commit_and_release(const Call& call, Request& request);
  // The operations get_checkpoint and put_checkpoint.
  Result<void> access_checkpoint(const Call& call, Request& request);

  bool has(RequestId id) const { return held_.contains(id); }
  // The hold must exist. Null if it is no leadership.
  const Leadership* term(RequestId id) const {
    return std::get_if<Leadership>(held_.at(id).handle.get());
  }
  // `outcome` is that of the request, or empty. Only a run and a task look at it.
  void release(const Call& call, RequestId id, const std::string& outcome, std::string reason);
  // Errors: not_held; refused: a downgrade is under way.
  Result<GuardedTxn> txn(RequestId id) const;
  // A key with a lease directly below the name of a lock or an election counts as its holder. So
  // the first refuses to attach such a key, and the second has later waits for that name refused.
  Result<void> check_attachment(const std::string& key) const;
  void note_write(const std::string& key, bool is_attached);
  // Gives the lease of the session, which it opens if need be. Errors: unavailable, and refusals.
  void await_lease(const Call& call, const Handler<LeaseId>& done);
  Session& session() const { return *session_; }  // only while `done` runs with a lease
  // Reports the holds that are lost, and returns until when all others are valid.
  std::int64_t valid_until_ns();
  // Why the cluster refuses to renew the session, if it does.
  std::optional<Error> refusal() const;
  // Ends all holds at once, after the subprocesses that they guard.
  void close(std::function<void()> done);
  // From the main thread, after close().
  void close_workers() { workers_.close(); }

 private:
  using Handle = std::variant<ReadWriteLock, Leadership, Permit, HeldTask>;
  // One attempt to get a hold. A deadline that has passed asks for a single try.
  using Attempt = std::function<void(Session&, AsyncOptions, Handler<Handle>)>;
  struct Wait;
  using WaitPointer = std::shared_ptr<Wait>;
  struct Hold {
    std::shared_ptr<Handle> handle;
    std::string what;  // "the lock deploy"
    std::optional<Duration> heartbeat{};
    std::vector<std::string> run_keys{};  // of its run and its checkpoint; empty if it has no run
    std::shared_future<void> last_use{};  // see use_hold()
    std::uint64_t mark = 0;               // see mark_subprocesses(); 0: none
  };

  Result<void> acquire(const Call& call, Request& request, const char* kind, Attempt attempt,
                       std::vector<std::string> run_keys = {});
  Result<void> note_queue(const std::string& name);
  void await_session(const WaitPointer& wait);
  void open_session();
  void queue(const WaitPointer& wait);
  void go_on(const WaitPointer& wait, const Error& error, std::optional<Duration> pause);
  void fail(const Wait& wait, Error error);
  void keep(const Wait& wait, Hold hold);
  HeldTask* task(RequestId id) const { return std::get_if<HeldTask>(held_.at(id).handle.get()); }
  static void expect_heartbeat(const Hold& hold);
  void lose(RequestId id);
  void give_back(RequestId id, Handler<void> done);
  // Answers `call` with the result of `work`, which may block. The calls of one hold take effect in
  // the order of their requests, so that no checkpoint overtakes a later one.
  template <class Kind>
  void use_hold(const Call& call, Hold& hold, std::function<Result<Json>(Kind&)> work);

  Calls& calls_;
  std::shared_ptr<Session> session_;
  LeaseId former_lease_ = 0;
  pid_t guarded_ = 0;  // the program whose subprocesses end with its holds
  // Recent names, each with the key that is attached below it, or "" for a lock or an election.
  std::map<std::string, std::string> names_;
  bool is_opening_ = false;
  std::uint64_t openings_ = 0;  // that have ended
  Error open_error_;
  std::shared_ptr<machine::WaitList> waits_;  // for a session, or for the end of a pause
  Workers workers_;
  std::map<RequestId, Hold> held_;
};

}  // namespace conclave::pipe_bridge
