#include "conclave/front/memory/response_bounds.h"

#include <algorithm>
#include <concepts>
#include <variant>

#include "conclave/base/overloaded.h"

namespace conclave::front {
namespace {

// With the default budget, these allow a connection 4096, 256 and 16 such calls in flight.
constexpr std::uint64_t kBytesOfFewKeys = 16 << 10;
constexpr std::uint64_t kBytesOfPrevious = 256 << 10;
constexpr std::uint64_t kBytesOfList = 4 << 20;
// This reservation is so large that a connection reads users or roles only one call at a time.
constexpr std::uint64_t kBytesOfAccounts = 64 << 20;

template <class Call, class... Calls>
concept OneOfCalls = (std::same_as<Call, Calls> || ...);

// The parts of a response that have records.
struct RecordParts {
  int ranges = 0;
  bool has_list = false;  // a range of any number of keys
  bool has_previous = false;

  void add(const etcdserverpb::RangeRequest& range) {
    constexpr std::int64_t kFewKeys = 1000;
    if (range.count_only()) return;
    ++ranges;
    const bool is_limited = range.limit() > 0 && range.limit() <= kFewKeys;
    has_list = has_list || (!range.range_end().empty() && !is_limited);
  }
  void add(const etcdserverpb::TxnRequest& txn) {
    for (const auto* branch : {&txn.success(), &txn.failure()}) {
      for (const etcdserverpb::RequestOp& each : *branch) {
        if (each.has_request_range()) add(each.request_range());
        if (each.has_request_txn()) add(each.request_txn());
        has_previous = has_previous || (each.has_request_put() && each.request_put().prev_kv()) ||
                       (each.has_request_delete_range() && each.request_delete_range().prev_kv());
      }
    }
  }
};

}  // namespace

ResponseBounds bounds_of(const api::AnyCall& call, bool asks_for_room) {
  RecordParts parts;
  std::uint64_t bytes = 0;
  std::visit(
      Overloaded{
          [&](const api::RangeCall& each) { parts.add(*each.request); },
          [&](const api::TxnCall& each) { parts.add(*each.request); },
          [&](const api::PutCall& each) { parts.has_previous = each.request->prev_kv(); },
          [&](const api::DeleteRangeCall& each) { parts.has_previous = each.request->prev_kv(); },
          [&](const api::LeaseTimeToLiveCall& each) {
            parts.ranges = each.request->keys() ? 1 : 0;
          },
          [&](const api::LeaseLeasesCall&) { parts.ranges = 1; },
          // The node reads the leader with an internal call, which has no ResponseRoom.
          [&](const api::LeaderCall&) { parts.has_previous = true; },
          // Lists of accounts, alarms and members can have any size, and do not wait for memory.
          [&]<class Call>(const Call&) {
            if (OneOfCalls<Call, api::UserGetCall, api::UserListCall, api::RoleGetCall,
                           api::RoleListCall>) {
              bytes = kBytesOfAccounts;
            } else if (OneOfCalls<Call, api::AlarmCall, api::MemberListCall>) {
              bytes = kBytesOfList;
            }
          }},
      call);
  if (parts.has_previous) bytes = kBytesOfPrevious;
  if (parts.ranges > 0 && (!asks_for_room || api::writes(call))) {
    bytes = std::max(bytes, parts.has_list && !asks_for_room ? kBytesOfList : kBytesOfFewKeys);
  }
  return {bytes, parts.ranges > 1};
}

}  // namespace conclave::front
