#include "conclave/session/write_order.h"

#include <utility>
#include <variant>

#include "conclave/base/timeout.h"
#include "conclave/session/store_calls.h"

namespace conclave::session {

Compare unchanged_since(std::string key, std::int64_t revision) {
  return {.key = std::move(key),
          .target = Compare::Target::mod_revision,
          .relation = Compare::Relation::less,
          .number = revision + 1};
}

Txn WriteOrder::ordered(Txn txn, const std::string& key) const {
  txn.compares.push_back(unchanged_since(key, revision_));
  txn.failure.emplace_back(Get{.key = key, .keys_only = true});
  return txn;
}

bool WriteOrder::needs_repeat(const Txn& sent, const TxnResult& response) {
  note_revision(response.revision);
  if (response.succeeded || response.results.empty()) return false;
  const auto* read = std::get_if<GetResult>(&response.results.back());
  return read != nullptr && !read->kvs.empty() &&
         read->kvs.front().mod_revision >= sent.compares.back().number;
}

Result<TxnResult> WriteOrder::commit(Store& store, const Txn& txn, const std::string& key,
                                     Duration timeout) {
  const Instant deadline = Timeout(timeout).deadline_from(store.executor().now());
  // Without a known revision, the write's compare would probably fail. It is cheaper to read first.
  if (revision_ == 0) {
    const Result<GetResult> seen = read(store, {.key = key, .keys_only = true}, timeout);
    if (!seen) return seen.error();
    note_revision(seen->revision);
  }
  for (;;) {
    const Txn sent = ordered(txn, key);
    Result<TxnResult> response = session::commit(store, sent, deadline - store.executor().now());
    if (!response || !needs_repeat(sent, *response)) return response;
  }
}

}  // namespace conclave::session
