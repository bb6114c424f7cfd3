#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <variant>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/random.h"

namespace conclave::test {

// How many watch streams a round has open at a time.
inline constexpr int kStreams = 3;

// Sends a request on one of the watch streams.
struct StreamStep {
  int stream = 0;
  etcdserverpb::WatchRequest request;
};
// Cancels a watch stream's call and opens another one.
struct ReopenStep {
  int stream = 0;
};

using Step =
    std::variant<etcdserverpb::RangeRequest, etcdserverpb::PutRequest,
                 etcdserverpb::DeleteRangeRequest, etcdserverpb::TxnRequest,
                 etcdserverpb::CompactionRequest, etcdserverpb::LeaseGrantRequest,
                 etcdserverpb::LeaseRevokeRequest, etcdserverpb::LeaseKeepAliveRequest,
                 etcdserverpb::LeaseTimeToLiveRequest, etcdserverpb::LeaseLeasesRequest,
                 etcdserverpb::HashKVRequest, etcdserverpb::AlarmRequest, StreamStep, ReopenStep>;

// The state that a step is drawn for: its revisions are near the store's.
struct StoreState {
  bool compares_with_3_4 = false;
  std::int64_t current = 1;
  std::int64_t compacted = -1;
  bool with_watches = true;
  // The only type of alarm that the round raises, and the members that have raised it.
  etcdserverpb::AlarmType alarm = etcdserverpb::NOSPACE;
  std::set<std::uint64_t> raised;
};

// Draws a random step. There are only a few keys, values, leases and alarms, so that steps affect
// each other. Some steps must be refused. Requests with known differences (known_differences.h) are
// not drawn.
Step draw_step(Random& random, const StoreState& state);

std::string describe(const Step& step);

}  // namespace conclave::test
