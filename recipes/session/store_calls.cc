#include "conclave/session/store_calls.h"

#include <utility>

#include "conclave/machine/store_timer.h"
#include "conclave/session/await.h"

namespace conclave::session {

Result<GetResult> read(Store& store, Get get, Duration timeout) {
  return await_inline<Result<GetResult>>(
      store, [&store, timeout, get = std::move(get)](Store::Done<GetResult> done) mutable {
        store.get(std::move(get), store.executor().now() + timeout, std::move(done));
      });
}

Result<TxnResult> commit(Store& store, Txn txn, Duration timeout) {
  return await_inline<Result<TxnResult>>(
      store, [&store, timeout, txn = std::move(txn)](Store::Done<TxnResult> done) mutable {
        machine::send_txn(store, std::move(txn), store.executor().now() + timeout, std::move(done));
      });
}

}  // namespace conclave::session
