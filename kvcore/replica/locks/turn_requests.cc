#include "conclave/replica/locks/turn_requests.h"

#include <array>
#include <charconv>

namespace conclave::replica {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::TxnRequest;

void add_compare(TxnRequest& txn, const std::string& key, std::int64_t create_revision) {
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(Compare::CREATE);
  compare.set_create_revision(create_revision);
}

void cover_queue(RangeRequest& range, std::string_view name) {
  const std::string prefix = queue_prefix(name);
  range.set_key(prefix);
  range.set_range_end(prefix);
  range.mutable_range_end()->back() = '/' + 1;
}

}  // namespace

std::string queue_prefix(std::string_view name) {
  return std::string(name) + "/";
}

// A negative lease has its sign before the digits, as Go prints it.
std::string contender_key(std::string_view name, std::int64_t lease) {
  std::array<char, 17> digits;
  const auto end = std::to_chars(digits.begin(), digits.end(), lease, 16).ptr;
  return queue_prefix(name).append(digits.begin(), end);
}

TxnRequest enter_queue(std::string_view name, const std::string& key, std::int64_t lease,
                       std::optional<std::string_view> value) {
  TxnRequest txn;
  add_compare(txn, key, 0);
  PutRequest& created = *txn.add_success()->mutable_request_put();
  created.set_key(key);
  created.set_lease(lease);
  PutRequest& written_again = *txn.add_failure()->mutable_request_put();
  written_again.set_key(key);
  written_again.set_prev_kv(true);
  if (value) {
    created.set_value(value->data(), value->size());
    written_again.set_value(value->data(), value->size());
    written_again.set_lease(lease);
  } else {
    written_again.set_ignore_value(true);
    written_again.set_ignore_lease(true);
  }
  RangeRequest& queue = *txn.add_success()->mutable_request_range();
  cover_queue(queue, name);
  queue.set_keys_only(true);
  queue.set_limit(1);
  return txn;
}

Entered entered(const etcdserverpb::TxnResponse& response) {
  const std::int64_t revision = response.header().revision();
  if (response.succeeded()) return {revision, revision};
  return {response.responses(0).response_put().prev_kv().create_revision(), revision};
}

etcdserverpb::TxnResponse response_with(const Entered& place) {
  etcdserverpb::TxnResponse response;
  response.mutable_header()->set_revision(place.revision);
  response.set_succeeded(place.create_revision == place.revision);
  response.add_responses()->mutable_response_put()->mutable_prev_kv()->set_create_revision(
      place.create_revision);
  return response;
}

bool enters_queue(const TxnRequest& txn) {
  return txn.failure_size() == 1 && txn.failure(0).has_request_put() && txn.success_size() == 2 &&
         txn.success(0).has_request_put() && txn.success(1).has_request_range();
}

TxnRequest read_request(std::string_view name, const Place& own, bool serializable) {
  TxnRequest txn;
  RangeRequest& self = *txn.add_success()->mutable_request_range();
  self.set_key(own.key);
  self.set_keys_only(true);
  self.set_serializable(serializable);
  RangeRequest& ahead = *txn.add_success()->mutable_request_range();
  cover_queue(ahead, name);
  ahead.set_keys_only(true);
  ahead.set_serializable(serializable);
  ahead.set_max_create_revision(own.create_revision - 1);
  ahead.set_sort_target(RangeRequest::CREATE);
  ahead.set_sort_order(RangeRequest::DESCEND);
  ahead.set_limit(1);
  return txn;
}

TxnRequest leave_queue(const std::string& key, std::int64_t revision, const Place& ahead) {
  TxnRequest txn;
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(Compare::MOD);
  compare.set_mod_revision(revision);
  if (!ahead.key.empty()) add_compare(txn, ahead.key, ahead.create_revision);
  txn.add_success()->mutable_request_delete_range()->set_key(key);
  return txn;
}

RangeRequest find_leader(std::string_view name) {
  RangeRequest range;
  cover_queue(range, name);
  range.set_sort_target(RangeRequest::CREATE);
  range.set_sort_order(RangeRequest::ASCEND);
  range.set_limit(1);
  return range;
}

TxnRequest proclaim(const v3electionpb::ProclaimRequest& request) {
  const v3electionpb::LeaderKey& leader = request.leader();
  TxnRequest txn;
  add_compare(txn, leader.key(), leader.rev());
  PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(leader.key());
  put.set_value(request.value());
  put.set_lease(leader.lease());
  // A leadership without a lease would never end.
  put.set_ignore_lease(leader.lease() == 0);
  return txn;
}

TxnRequest resign(const v3electionpb::ResignRequest& request) {
  const v3electionpb::LeaderKey& leader = request.leader();
  TxnRequest txn;
  add_compare(txn, leader.key(), leader.rev());
  txn.add_success()->mutable_request_delete_range()->set_key(leader.key());
  return txn;
}

}  // namespace conclave::replica
