#include "conclave/runner/policies/lock.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "conclave/lock/lock_token.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/mutex.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/supervisor/queue_text.h"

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

// Other readers are not in a reader's way, but a writer who waits for them is.
std::string obstacle_of_reader(Store& store, const std::string& name, const std::string& what) {
  const auto queue = Mutex::list(store, name);
  if (!queue) return {};
  const auto writer = std::ranges::find(queue->contenders, false, &Contender::shared);
  if (writer == queue->contenders.end()) return {};
  if (writer->holds) return what + " is " + holder_text(*writer);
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

// Moves a lock that was acquired into `into`.
template <class Handle>
Result<void> keep_lock(Result<Handle> lock, std::optional<Handle>& into,
                       const LockRequest& request) {
  if (lock) {
    into.emplace(*std::move(lock));
    return {};
  }
  const Error& error = lock.error();
  if (request.names.size() == 1 || error.reason != ErrorReason::missing_right) return error;
  // The store does not say which of several names the user has no right to.
  return Error{error.code,
               error.message + "; the user needs readwrite on NAME/ for each of the names"};
}

class LockPolicy final : public TurnPolicy {
 public:
  using Print = std::function<int(Client&, const std::string& key)>;
  LockPolicy(Client& client, const LockRequest& request, const Print& print)
      : client_(client), request_(request), print_(print) {}

  std::string what() const override { return locks_text(request_); }

  // With one name and without --shared, a MultiMutex makes the requests of a Mutex.
  Result<void> acquire(Session& session, const WaitTerms& terms) override {
    MultiMutex mutex(session, request_.names, {.label = request_.label, .shared = request_.shared});
    return keep_lock(terms.only_if_free
                         ? mutex.try_acquire()
                         : mutex.acquire(terms.queue_options(request_.names.front())),
                     lock_, request_);
  }

  HeldTurn held() const override {
    const MultiLock& lock = lock_.value();
    HeldTurn turn{.what = what(),
                  .valid_until = [&lock] { return lock.valid_until(); },
                  .lost = lock.lost(),
                  .environment = fence_variables(lock.key(), lock.fence(), "CONCLAVE_LOCK_NAME",
                                                 request_.names.front())};
    turn.environment.emplace_back("CONCLAVE_LOCK_TOKEN",
                                  locks::token_of({lock.key(), lock.fence()}));
    return turn;
  }

  std::string obstacle() override { return obstacle_of_locks(client_, request_); }
  Result<void> release() override { return lock_.value().release(); }
  int print() override { return print_(client_, lock_.value().key()); }

 private:
  Client& client_;
  const LockRequest& request_;
  const Print& print_;
  std::optional<MultiLock> lock_;
};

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
                          const std::function<int(Client&, const std::string& key)>& print) {
  return supervise(options, [&](Supervisor& supervisor) {
    LockPolicy policy(supervisor.client(), request, print);
    return supervisor.hold(policy);
  });
}

Result<Outcome> take_detached_lock(SupervisorOptions options, const LockRequest& request,
                                   const std::function<int(const DetachedLock&)>& print) {
  const std::string& name = request.names.front();
  const std::string what = locks_text(request);
  // The session has a short TTL: a waiter that is killed must not keep its place for the lock's.
  const DetachOptions detach{.ttl = std::exchange(options.ttl, std::chrono::seconds(10)),
                             .label = request.label,
                             .shared = request.shared,
                             .also = {request.names.begin() + 1, request.names.end()}};
  return supervise(options, [&](Supervisor& supervisor) -> Outcome {
    Client& client = supervisor.client();
    std::optional<DetachedLock> lock;
    const auto waited = supervisor.wait(what, [&](Session& session, const WaitTerms& terms) {
      return keep_lock(terms.only_if_free ? DetachedLock::try_acquire(session, name, detach)
                                          : DetachedLock::acquire(session, name, detach,
                                                                  terms.queue_options(name)),
                       lock, request);
    });
    if (!lock) {
      if (waited.signal != 0) return {.signal = waited.signal};
      return supervisor.wait_failed(what, waited.acquired.error(),
                                    [&] { return obstacle_of_locks(client, request); });
    }
    const int status = waited.signal == 0 ? print(*lock) : 0;
    // Nobody has the token, so nobody else could release the lock.
    if ((waited.signal != 0 || status != 0) && !DetachedLock::release(client, name, lock->token)) {
      remark(what + " may still be held, with the token " + lock->token);
    }
    return {.status = status, .signal = waited.signal};
  });
}

}  // namespace conclave::runner
