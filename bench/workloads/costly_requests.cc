#include "conclave/bench/workloads/costly_requests.h"

#include "conclave/base/text/base64.h"
#include "conclave/bench/load/sources.h"
#include "conclave/bench/rig.h"

namespace conclave::bench {
namespace {

using etcdserverpb::TxnRequest;

constexpr int kOperationsBesideAPut = 127;  // etcd's limit is 128

// The range of the many keys.
template <class Request>
Request& over_all_keys(Request& request) {
  request.set_key(std::string(1, kPlainPrefix));
  request.set_range_end(std::string(1, kLargePrefix));
  return request;
}

TxnRequest small_write() {
  TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("small");
  return txn;
}

std::string sorted_ranges() {
  TxnRequest txn = small_write();
  for (int i = 0; i < kOperationsBesideAPut; ++i) {
    auto& range = over_all_keys(*txn.add_success()->mutable_request_range());
    range.set_limit(1);
    range.set_sort_target(etcdserverpb::RangeRequest::MOD);
    range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  }
  return framed(txn);
}

std::string range_compares() {
  TxnRequest txn = small_write();
  for (int i = 0; i < kOperationsBesideAPut; ++i) {
    etcdserverpb::Compare& compare = over_all_keys(*txn.add_compare());
    compare.set_target(etcdserverpb::Compare::VERSION);
    compare.set_result(etcdserverpb::Compare::GREATER);
    compare.set_version(0);
  }
  return framed(txn);
}

// Two bytes each on the wire, and forty times that when decoded.
std::string empty_compares() {
  TxnRequest txn;
  for (int i = 0; i < 500'000; ++i) txn.add_compare();
  return framed(txn);
}

std::string copied_values() {
  TxnRequest txn;
  for (std::int64_t i = 0; i < kLargeValues; ++i) {
    etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(key_of(kLargePrefix, i));
    put.set_ignore_value(true);
  }
  return framed(txn);
}

std::string large_values_in_a_write() {
  TxnRequest txn = small_write();
  for (std::int64_t i = 0; i < 8; ++i) {
    txn.add_success()->mutable_request_range()->set_key(key_of(kLargePrefix, i));
  }
  return framed(txn);
}

std::string list_of_all() {
  etcdserverpb::RangeRequest range;
  return framed(over_all_keys(range));
}

std::string watch_of_all_history() {
  etcdserverpb::WatchRequest watch;
  over_all_keys(*watch.mutable_create_request()).set_start_revision(1);
  return framed(watch);
}

std::string posted(std::string_view path, const std::string& json) {
  return "POST " + std::string(path) +
         " HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: " + std::to_string(json.size()) +
         "\r\n\r\n" + json;
}

std::string nested_arrays() {
  return posted("/v3/kv/txn",
                R"({"compare":)" + std::string(50'000, '[') + std::string(50'000, ']') + "}");
}

std::string json_list_of_all() {
  return posted("/v3/kv/range", R"({"key":")" + base64({&kPlainPrefix, 1}) + R"(","range_end":")" +
                                    base64({&kLargePrefix, 1}) + R"("})");
}

std::string revoke_of_half() {
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(kSharedLease);
  return framed(revoke);
}

std::string delete_of_half() {
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key(std::string(1, kPlainPrefix));
  erase.set_range_end(end_of_prefix(erase.key()));
  erase.set_prev_kv(true);
  return framed(erase);
}

}  // namespace

std::vector<CostlyRequest> costly_requests() {
  using enum CostlyRequest::Manner;
  return {
      {"sorted", "a put and 127 sorted ranges of all keys", read, kTxnPath, sorted_ranges()},
      {"compares", "a put after 127 compares of all keys", read, kTxnPath, range_compares()},
      {"decoded", "50 times 500,000 empty compares", read, kTxnPath, empty_compares(), 50},
      {"nested", "10 times 50,000 nested JSON arrays", http1, "", nested_arrays(), 10},
      {"lists", "50 lists of all keys, unread", unread, kRangePath, list_of_all(), 50},
      {"json", "10 lists of all keys in JSON, unread", http1, "", json_list_of_all(), 10},
      {"watches", "500 watches of all history, unread", stream, kWatchPath, watch_of_all_history(),
       500},
      {"writes", "500 writes that return 8 large values, unread", unread, kTxnPath,
       large_values_in_a_write(), 500},
      {"copies", "8 times 127 large values copied by ignore_value", read, kTxnPath, copied_values(),
       8},
      {"revoke", "the lease of half of the keys revoked", read, "/etcdserverpb.Lease/LeaseRevoke",
       revoke_of_half(), 1, kLeasedPrefix},
      {"delete", "half of the keys deleted, and returned", read, "/etcdserverpb.KV/DeleteRange",
       delete_of_half(), 1, kPlainPrefix},
  };
}

}  // namespace conclave::bench
