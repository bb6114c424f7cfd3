#pragma once

#include <cstdint>
#include <optional>

#include "conclave/api/errors.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/walk.h"
#include "conclave/mvcc/walks/write_walk.h"

// Runs the walks of a store to their end in one call. The server takes them in steps.
namespace conclave::mvcc::whole {

template <class Walk, class Response, class Request>
api::Reply<Response> read(const Store& store, const Request& request) {
  Response response;
  WalkBudget budget = WalkBudget::unlimited();
  const api::Reply<bool> done = Walk(store, request, response).step(budget);
  if (!done) return done.error();
  return response;
}

template <class Response>
struct Written : Applied<Response> {
  bool response_too_large = false;  // all changes were made, but the response is incomplete
};

template <class Response>
api::Reply<Written<Response>> write(WriteWalk walk, const LeaseChecker& leases) {
  WalkBudget budget = WalkBudget::unlimited();
  if (const api::Reply<bool> done = walk.step(leases, budget); !done) return done.error();
  Written<Response> applied{{{}, walk.changes().publish(), walk.changes().take_lease_changes()}};
  std::optional<ResponseWalk> rest = walk.respond(applied.response);
  const api::Reply<bool> answered = rest ? rest->step(budget) : true;
  if (!answered && answered.error() == api::Refusal::corrupt) return answered.error();
  applied.response_too_large = !answered;
  return applied;
}

inline auto read_txn(const Store& store, const etcdserverpb::TxnRequest& request) {
  return read<ReadWalk, etcdserverpb::TxnResponse>(store, request);
}

inline auto hash_kv(const Store& store, std::int64_t revision) {
  return read<HashWalk, etcdserverpb::HashKVResponse>(store, revision);
}

inline auto delete_range(Store& store, const etcdserverpb::DeleteRangeRequest& request) {
  return write<etcdserverpb::DeleteRangeResponse>(WriteWalk(store, request), {});
}

inline auto txn(Store& store, const etcdserverpb::TxnRequest& request, const LeaseChecker& leases) {
  return write<etcdserverpb::TxnResponse>(WriteWalk(store, request), leases);
}

}  // namespace conclave::mvcc::whole
