#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>

#include "conclave/api/errors.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/lease/lessor.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::replica {

// Reads of leases in steps: there may be very many leases, and one lease may have very many keys.
// Like the walks over keys (mvcc/walks/walk.h), a step ends when its budget is spent, so that other
// work does not wait. A change between two steps may or may not be in the answer. The lessor and
// the messages must outlive a walk.

// Asked before a walk looks at what depends on the keys of a lease. A refusal ends the walk; false
// ends only the step. Lease 0 has no keys. Without a guard everything may be read.
using LeaseGuard = std::function<api::Reply<bool>(std::int64_t lease)>;

// Reads one lease and, if the client asks for them, its keys. A lease that ends between two steps
// is answered like one that never existed.
class LeaseKeysWalk {
 public:
  LeaseKeysWalk(const lease::Lessor& lessor, const etcdserverpb::LeaseTimeToLiveRequest& request,
                etcdserverpb::LeaseTimeToLiveResponse& response, std::int64_t now_ms,
                LeaseGuard guard = {});

  api::Reply<bool> step(mvcc::WalkBudget& budget);
  std::uint64_t byte_count() const { return byte_count_; }

 private:
  const lease::Lessor* lessor_;
  const etcdserverpb::LeaseTimeToLiveRequest* request_;
  etcdserverpb::LeaseTimeToLiveResponse* response_;
  LeaseGuard guard_;
  std::string next_key_;  // where the next step goes on
  std::uint64_t byte_count_ = 0;
};

// Reads the ids of all leases, in the order in which they expire. A lease that exists during the
// whole walk is in the answer once.
class LeasesWalk {
 public:
  LeasesWalk(const lease::Lessor& lessor, etcdserverpb::LeaseLeasesResponse& response,
             LeaseGuard guard = {})
      : lessor_(&lessor), response_(&response), guard_(std::move(guard)) {}

  api::Reply<bool> step(mvcc::WalkBudget& budget);
  std::uint64_t byte_count() const;

 private:
  const lease::Lessor* lessor_;
  etcdserverpb::LeaseLeasesResponse* response_;
  LeaseGuard guard_;
  std::optional<lease::Lessor::Expiry> next_;  // where the next step goes on
  // The leases in the response so far, if the walk takes several steps: a renewal moves a lease
  // towards the end, where the walk meets it again.
  std::unordered_set<std::int64_t> told_;
};

}  // namespace conclave::replica
