#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/handler.h"
#include "conclave/session/holding.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

namespace conclave {

// Several locks that are held together, under one fence. session/holding.h has the calls; key() is
// that of the first name. If one of the locks is taken away, lost() fires and valid() turns false.
// The others stay until the handle is released, since work under them may still be going on.
class [[nodiscard]] MultiLock : private Holding {
 public:
  using Holding::async_lost;
  using Holding::async_release;
  using Holding::fence;
  using Holding::key;
  using Holding::lost;
  using Holding::valid;
  using Holding::valid_until;
  using Holding::why_lost;

  // One condition for each name, and a transaction that carries them all.
  std::vector<Guard> guards() const;
  GuardedTxn txn() const;

  // As Lock::release().
  Result<void> release(Timeout timeout = std::chrono::seconds(5)) { return give_back(timeout); }

 private:
  friend class MultiMutex;
  MultiLock(std::shared_ptr<session::Claim> turn, std::vector<std::string> names)
      : Holding(std::move(turn)), names_(std::move(names)) {}

  std::vector<std::string> names_;
};

struct MultiMutexOptions {
  std::string label{};  // as in MutexOptions
  bool shared = false;  // takes each lock as a reader; see shared_mutex.h
};

// Takes up to 32 locks at once: all or none, and without deadlock, in whatever order contenders
// name them. It joins all queues in one step, so it only ever waits for those who came before.
//
// Caveats. While it waits for one lock, it keeps its place in the other queues, and later
// contenders wait behind it. It cannot prevent a deadlock with somebody who holds one lock and then
// asks for another. Otherwise mutex.h applies, and the queues are those of Mutex.
//
// Threads: any. Lifetime: as a Mutex.
//
//   MultiMutex accounts(session, {"account-7", "account-12"});
//   Result<MultiLock> lock = accounts.acquire(stop);
//   if (!lock) return lock.error();
//   Result<TxnResult> done = lock->txn().then(debit).then(credit).commit();
class MultiMutex {
 public:
  // A name that is given twice counts once. With no name, an empty one or too many, every acquire
  // fails with invalid_argument.
  MultiMutex(Session& session, std::vector<std::string> names, MultiMutexOptions options = {});

  const std::vector<std::string>& names() const { return names_; }

  // As those of Mutex. WaitStatus::name says which of the locks it is waiting for.
  Result<MultiLock> acquire(std::stop_token stop = {});
  Result<MultiLock> acquire(const AcquireOptions& options);
  Result<MultiLock> try_acquire();
  void async_acquire(AsyncOptions options, Handler<MultiLock> done);

 private:
  std::shared_ptr<session::SessionCore> session_;
  std::vector<std::string> names_;
  MultiMutexOptions options_;
};

}  // namespace conclave
