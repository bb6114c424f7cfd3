#include "conclave/failover/leftovers.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {
namespace {

constexpr Duration kLeftoversTtl = std::chrono::hours(1);
constexpr Duration kLeftoversTimeout = std::chrono::seconds(1);

bool is_disposable(const Snapshot& snapshot) {
  const History& history = snapshot.history;
  const auto has_data = [](const auto& record) {
    return record.second.settings.rank_changes || record.second.settings.must_follow;
  };
  const auto owes_demotion = [&](const Term& term) { return history.awaits_demotion(term); };
  return snapshot.running().empty() && !history.pause &&
         std::ranges::none_of(snapshot.records, has_data) &&
         std::ranges::none_of(history.terms, owes_demotion);
}

Txn moving_to(LeaseId lease, const std::vector<KeyValue>& kvs) {
  Txn txn;
  for (const KeyValue& kv : kvs) {
    txn.compares.push_back(modified_at(kv.key, kv.mod_revision));
    txn.success.emplace_back(Put{.key = kv.key, .value = kv.value, .lease = lease});
  }
  return txn;
}

}  // namespace

void expire_leftovers(Store& store, const std::string& name, std::function<void()> done) {
  const Keys keys(name);
  const Instant deadline = store.executor().now() + kLeftoversTimeout;
  const auto on_read = [&store, keys, deadline, done = std::move(done)](Result<GetResult> read) {
    if (!read || !is_disposable(Snapshot::of(keys, read->revision, {}, read->kvs))) return done();
    std::erase_if(read->kvs, [&](const KeyValue& kv) {
      return kv.lease != 0 ||
             !(kv.key.starts_with(keys.records) || std::ranges::count(keys.lasting(), kv.key) != 0);
    });
    if (read->kvs.empty()) return done();
    store.grant(kLeftoversTtl, 0, deadline,
                [&store, deadline, done, kvs = read->kvs](const Result<Grant>& grant) {
                  if (!grant) return done();
                  store.txn(moving_to(grant->id, kvs), deadline,
                            [done](const Result<TxnResult>&) { done(); });
                });
  };
  store.get({.key = keys.root, .range_end = prefix_end(keys.root)}, deadline, on_read);
}

}  // namespace conclave::election
