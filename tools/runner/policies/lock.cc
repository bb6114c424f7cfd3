#include "conclave/runner/policies/lock.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "conclave/lock/lock_token.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/mutex.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/supervisor/outer_holds.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/turn.h"

namespace conclave::runner {
namespace {

std::string locks_text(const LockRequest& request) {
  std::string text = request.names.size() == 1 ? "the lock " : "the locks ";
  for (const std::string& name : request.names) {
    if (&name != &request.names.front()) text += ", ";
    text += name_text(name);
  }
  return text;
}

// A reader is not blocked by other readers, but it is blocked by a writer that waits for them.
std::string obstacle_of_reader(Store& store, const std::string& name, const std::string& what) {
  const auto queue = Mutex::list(store, name);
  if (!queue) return {};
  const auto writer = std::ranges::find(queue->contenders, false, &Contender::shared);
  if (writer == queue->contenders.end()) return {};
  if (writer->holds) return obstacle_in_queue(store, name, what);
  return what + " is held by readers, and a writer waits: " + contender_text(*writer);
}

std::string obstacle_of_locks(Store& store, const LockRequest& request) {
  const auto obstacle = request.shared ? obstacle_of_reader : obstacle_in_queue;
  for (const std::string& name : request.names) {
    std::string text = obstacle(store, name, "the lock " + name_text(name));
    if (!text.empty()) return text;
  }
  return {};
}

template <typename Acquire>
auto wait_for_lock(const std::string& name, const WaitOptions& waiting, Acquire acquire) {
  const auto describe = [&name](const WaitStatus& status) {
    return "the lock " + name_text(status.name.empty() ? name : status.name);
  };
  return wait_unless_nested(waiting.queue_options(name), describe, acquire);
}

// A lock's key holds the time when its owner joined the queue. After a wait, this function stores
// the time of the acquisition instead. The time is only for display, so a failure is ignored.
void record_start(Store& store, const LockRequest& request, const MultiLock& lock) {
  const auto value = session::lock_config(request.names, request.label, request.shared).value;
  Txn txn;
  for (const Guard& guard : lock.guards()) {
    txn.compares.push_back(modified_at(guard.key(), guard.fence().revision));
    txn.success.emplace_back(Put{.key = guard.key(), .value = value, .ignore_lease = true});
  }
  static_cast<void>(session::commit(store, std::move(txn), std::chrono::seconds(1)));
}

// Holds the lock while COMMAND runs or, without COMMAND, until a signal comes, and releases it.
Result<Outcome> hold_and_release(Supervisor& supervisor, MultiLock& lock, const HeldTurn& turn,
                                 const PrintLock& print) {
  Outcome outcome;
  if (supervisor.command() == nullptr) {
    outcome.status = print(supervisor.client(), lock.key());
    const auto held = outcome.status == 0 ? supervisor.hold_until_signal(turn) : Result<void>();
    if (!held) return held.error();
  } else {
    const CommandEnd end = supervisor.run_command(turn);
    outcome = supervisor.outcome_of(end, turn);
    if (is_cut_off(end)) {
      // Releasing a lost lock returns the reason for the loss. If the cluster is merely
      // unreachable, the lock is left to expire with its lease.
      const Result<void> reason = turn.lost.stop_requested() ? lock.release() : Result<void>();
      if (!reason) remark(reason.error().message);
      return outcome;
    }
  }
  if (const Result<void> released = lock.release(); !released) {
    // The lock was taken away before we could notice, so COMMAND may have run without it.
    if (released.error().code == Errc::not_held && outcome.signal == 0) return released.error();
    remark(turn.what + " is released only when its lease expires: " + released.error().message);
  }
  return outcome;
}

}  // namespace

Variables fence_variables(const std::string& key, Fence fence, const std::string& name_variable,
                          const std::string& name) {
  const std::string revision = std::to_string(fence.revision);
  return {{"CONCLAVE_FENCE", revision},
          {name_variable, name},
          {"ETCD_LOCK_KEY", key},
          {"ETCD_LOCK_REV", revision}};
}

Result<Outcome> hold_lock(const SupervisorOptions& options, const LockRequest& request,
                          const PrintLock& print) {
  const std::string& name = request.names.front();
  const std::string what = locks_text(request);
  return supervise(options, [&](Supervisor& supervisor) -> Result<Outcome> {
    std::optional<MultiLock> lock;
    // With one name and without --shared, a MultiMutex sends the same requests as a Mutex.
    const auto acquire = [&](Session& session, const WaitOptions& waiting) -> Result<HeldTurn> {
      MultiMutex mutex(session, request.names, {.label = request.label, .shared = request.shared});
      const auto wait = [&](const AcquireOptions& queued) { return mutex.acquire(queued); };
      const Instant prompt_until = BootClock::now() + std::chrono::seconds(1);
      Result<MultiLock> acquired =
          waiting.only_if_free ? mutex.try_acquire() : wait_for_lock(name, waiting, wait);
      if (!acquired) return acquired.error();
      const MultiLock& own = lock.emplace(*std::move(acquired));
      if (BootClock::now() > prompt_until) record_start(supervisor.client(), request, own);
      Variables variables = fence_variables(own.key(), own.fence(), "CONCLAVE_LOCK_NAME", name);
      variables.emplace_back("CONCLAVE_LOCK_TOKEN", locks::token_of({own.key(), own.fence()}));
      pass_on_holds(options, {own.key()}, variables);
      return HeldTurn{.what = what,
                      .valid_until = [&own] { return own.valid_until(); },
                      .lost = own.lost(),
                      .environment = std::move(variables)};
    };
    const auto obstacle = [&] { return obstacle_of_locks(supervisor.client(), request); };
    const auto give_up = [&] { static_cast<void>(lock.value().release()); };
    const auto turn = supervisor.acquire({what, acquire, obstacle, give_up});
    return turn ? hold_and_release(supervisor, lock.value(), *turn, print) : turn.error();
  });
}

Result<Outcome> take_detached_lock(SupervisorOptions options, const LockRequest& request,
                                   const std::function<int(const DetachedLock&)>& print) {
  const std::string& name = request.names.front();
  const std::string what = locks_text(request);
  // Wait with a short TTL, so that a killed waiter does not stay queued for the lock's long TTL.
  const DetachOptions detach{.ttl = std::exchange(options.ttl, std::chrono::seconds(10)),
                             .label = request.label,
                             .shared = request.shared,
                             .also = {request.names.begin() + 1, request.names.end()}};
  return supervise(options, [&](Supervisor& supervisor) -> Outcome {
    std::optional<DetachedLock> lock;
    const auto acquire = [&](Session& session, const WaitOptions& waiting) -> Result<HeldTurn> {
      const auto wait = [&](const AcquireOptions& queued) {
        return DetachedLock::acquire(session, name, detach, queued);
      };
      Result<DetachedLock> acquired = waiting.only_if_free
                                          ? DetachedLock::try_acquire(session, name, detach)
                                          : wait_for_lock(name, waiting, wait);
      if (!acquired) return acquired.error();
      lock.emplace(*std::move(acquired));
      return HeldTurn{};
    };
    const auto obstacle = [&] { return obstacle_of_locks(supervisor.client(), request); };
    // If we exit before printing the token, release the lock, because nobody else could.
    const auto give_up = [&] {
      const std::string& token = lock.value().token;
      if (DetachedLock::release(supervisor.client(), name, token)) return;
      remark(what + " may still be held, with the token " + token);
    };
    const auto turn = supervisor.acquire({what, acquire, obstacle, give_up});
    if (!turn) return turn.error();
    const int status = print(lock.value());
    if (status != 0) give_up();
    return {.status = status};
  });
}

}  // namespace conclave::runner
