#pragma once

#include <utility>

#include "conclave/base/lifetime.h"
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
class TxnBuilder {
 public:
  explicit TxnBuilder(Client& client) : client_(&client) {}

  TxnBuilder& when(Compare compare) CONCLAVE_LIFETIME_BOUND;
  TxnBuilder& then(Op op) CONCLAVE_LIFETIME_BOUND;
  TxnBuilder& otherwise(Op op) CONCLAVE_LIFETIME_BOUND;

  // Blocks like Client::txn(), and has the same errors.
  Result<TxnResult> commit(const CallOptions& options = {}) {
    return client_->txn(std::move(txn_), options);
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
