#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/lock/basic_mutex.h"

namespace conclave {

// Several locks that are held together and share a fencing token. session/holding.h documents the
// methods. key() returns the first lock's key. If any lock is lost, lost() fires and valid() turns
// false. The other locks stay held until release(), because the caller may still be using them.
class [[nodiscard]] MultiLock : private Holding {
 public:
  using Holding::async_lost;
  using Holding::async_release;
  using Holding::fence;
  using Holding::heartbeat;
  using Holding::key;
  using Holding::lost;
  using Holding::valid;
  using Holding::valid_until;
  using Holding::why_lost;

  // guards() returns one condition per lock. txn() takes effect only while all the locks are held.
  std::vector<Guard> guards() const;
  GuardedTxn txn() const;

  // Releases all the locks. It blocks and fails as Lock::release() does.
  Result<void> release(Timeout timeout = std::chrono::seconds(5)) { return give_back(timeout); }

 private:
  friend class locks::Acquirable<MultiLock>;
  MultiLock(std::shared_ptr<session::Claim> turn, std::vector<std::string> names)
      : Holding(std::move(turn)), names_(std::move(names)) {}

  std::vector<std::string> names_;
};

struct MultiMutexOptions {
  std::string label{};  // tells waiters why the locks are held
  bool shared = false;  // takes each lock as a reader; see shared_mutex.h
};

// Takes up to 32 locks at once: either all of them or none. It joins all the locks' queues in one
// transaction, so two MultiMutexes cannot deadlock, even if they list the locks in opposite order.
//
// Caveats. While a MultiMutex waits for one lock, it keeps its place in the other locks' queues, so
// later callers wait behind it. It can deadlock with a process that holds one lock and then asks
// for another. In other respects it behaves like a Mutex (mutex.h), and uses the same queues.
// While it waits, WaitStatus::name says which lock is still busy.
//
// Any thread may call the methods. The Session should outlive the MultiMutex.
//
//   MultiMutex accounts(session, {"account-7", "account-12"});
//   Result<MultiLock> lock = accounts.acquire(stop);
//   if (!lock) return lock.error();
//   Result<TxnResult> done = lock->txn().then(debit).then(credit).commit();
class MultiMutex : public locks::Acquirable<MultiLock> {
 public:
  // Duplicate names are ignored. If `names` is empty, has more than 32 names, or has one that Mutex
  // refuses, every attempt to acquire fails with invalid_argument.
  MultiMutex(Session& session, std::vector<std::string> names, MultiMutexOptions options = {});

  const std::vector<std::string>& names() const CONCLAVE_LIFETIME_BOUND { return request_.names; }
};

}  // namespace conclave
