#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/api/election.pb.h"
#include "conclave/api/rpc.pb.h"

namespace conclave::replica {

// The requests that etcd's lock and election services make to the store, as pure functions. A
// contender has the key <name>/<lease in hex>, like a client of etcd that waits by itself. So all
// of them wait in one queue, ordered by create revisions. As in etcd, everything below <name>/
// belongs to the queue.

std::string queue_prefix(std::string_view name);
std::string contender_key(std::string_view name, std::int64_t lease);

struct Place {
  std::string key;
  std::int64_t create_revision = 0;
};

// Creates the contender's key. If an earlier call with the same lease has created it, the
// transaction rewrites it (keeping the old value if `value` is absent): the new mod revision keeps
// that call's cancellation from deleting the key. When it creates the key, it also reads one key of
// the queue, so that only users who may read the queue can enter it.
etcdserverpb::TxnRequest enter_queue(std::string_view name, const std::string& key,
                                     std::int64_t lease, std::optional<std::string_view> value);
// The contender's key once it is in the queue; `revision` is that of its last change.
struct Entered {
  std::int64_t create_revision = 0;
  std::int64_t revision = 0;
};
Entered entered(const etcdserverpb::TxnResponse& response);
// The inverse of entered(), for a member that has learned the outcome without applying the entry.
etcdserverpb::TxnResponse response_with(const Entered& place);
// Whether the transaction has the form that enter_queue() gives it.
bool enters_queue(const etcdserverpb::TxnRequest& txn);

// Reads the contender's own key, and the next older one of the queue.
etcdserverpb::TxnRequest read_request(std::string_view name, const Place& own, bool serializable);

// Deletes the key if its mod revision is still `revision` and the key `ahead` still exists. An
// empty `ahead` skips the second check.
etcdserverpb::TxnRequest leave_queue(const std::string& key, std::int64_t revision,
                                     const Place& ahead);

etcdserverpb::RangeRequest find_leader(std::string_view name);
// Both transactions take effect only while the request's leader key has its create revision.
etcdserverpb::TxnRequest proclaim(const v3electionpb::ProclaimRequest& request);
etcdserverpb::TxnRequest resign(const v3electionpb::ResignRequest& request);

}  // namespace conclave::replica
