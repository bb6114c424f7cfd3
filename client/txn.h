#pragma once

#include <chrono>
#include <concepts>
#include <utility>

#include "conclave/base/lifetime.h"
#include "conclave/base/timeout.h"
#include "conclave/client/client.h"
#include "conclave/store/types.h"

namespace conclave {

// Builds a transaction: when() adds a condition; then() adds an operation for when all of them
// hold, otherwise() one for when they do not. commit() sends it, and may be called once.
//
//   Result<TxnResult> taken = client.txn()
//       .when(absent("job/owner"))
//       .then(Put{.key = "job/owner", .value = "me"})
//       .otherwise(Get{.key = "job/owner"})
//       .commit();
//   if (taken && taken->succeeded) work();
//
// Must not outlive its client. Not thread-safe.
class [[nodiscard]] TxnBuilder {
 public:
  explicit TxnBuilder(Client& client) : client_(&client) {}

  TxnBuilder& when(Compare compare) & CONCLAVE_LIFETIME_BOUND;
  TxnBuilder& then(Op op) & CONCLAVE_LIFETIME_BOUND;
  TxnBuilder& otherwise(Op op) & CONCLAVE_LIFETIME_BOUND;
  // The same for a temporary, so that the compiler warns of a chain that lacks its commit().
  [[nodiscard]] TxnBuilder&& when(Compare compare) && CONCLAVE_LIFETIME_BOUND {
    return std::move(when(std::move(compare)));
  }
  [[nodiscard]] TxnBuilder&& then(Op op) && CONCLAVE_LIFETIME_BOUND {
    return std::move(then(std::move(op)));
  }
  [[nodiscard]] TxnBuilder&& otherwise(Op op) && CONCLAVE_LIFETIME_BOUND {
    return std::move(otherwise(std::move(op)));
  }

  // Blocks like Client::txn(), and has the same errors.
  Result<TxnResult> commit(const CallOptions& options = {}) {
    return client_->txn(std::move(txn_), options);
  }
  Result<TxnResult> commit(const std::convertible_to<Timeout> auto& timeout) {
    const Duration length = Timeout(timeout).length();
    return commit({.timeout = std::chrono::ceil<std::chrono::milliseconds>(length)});
  }
  // The same with a handler, like Client::async_txn().
  void async_commit(const CallOptions& options, Store::Done<TxnResult> done) const {
    client_->async_txn(txn_, options, std::move(done));
  }

 private:
  Client* client_;
  Txn txn_;
};

inline TxnBuilder Client::txn() {
  return TxnBuilder(*this);
}

}  // namespace conclave
