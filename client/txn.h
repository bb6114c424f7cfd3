#pragma once

#include <concepts>
#include <utility>

#include "conclave/base/timeout.h"
#include "conclave/client/client.h"
#include "conclave/store/txn_steps.h"

namespace conclave {

// Builds a transaction; see store/txn_steps.h. commit() sends it, and may be called once.
//
//   Result<TxnResult> taken = client.txn()
//       .when(absent("job/owner"))
//       .then(Put{.key = "job/owner", .value = "me"})
//       .otherwise(Get{.key = "job/owner"})
//       .commit();
//   if (taken && taken->succeeded) work();
//
// Must not outlive its client. Not thread-safe.
class [[nodiscard]] TxnBuilder : public TxnSteps<TxnBuilder> {
 public:
  explicit TxnBuilder(Client& client) : client_(&client) {}

  // Blocks like Client::txn(), and has the same errors.
  Result<TxnResult> commit(const CallOptions& options = {}) {
    return client_->txn(std::move(steps_), options);
  }
  Result<TxnResult> commit(const std::convertible_to<Timeout> auto& timeout) {
    return commit(options_with(timeout));
  }
  // The same with a handler, like Client::async_txn().
  void async_commit(const CallOptions& options, Store::Done<TxnResult> done) const {
    client_->async_txn(steps_, options, std::move(done));
  }

 private:
  Client* client_;
};

inline TxnBuilder Client::txn() {
  return TxnBuilder(*this);
}

}  // namespace conclave
