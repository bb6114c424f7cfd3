#include "conclave/client/convert.h"

#include <cstdint>
#include <limits>
#include <string>

#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"

namespace conclave::client {
namespace {

TEST(RequestEncoding, AGetHasAllItsFields) {
  EXPECT_EQ(encode_request(Get()), "");
  for (int flags = 0; flags < 8; ++flags) {
    const Get get{.key = "a",
                  .range_end = std::string(1, '\0'),
                  .limit = 127,
                  .revision = 128,
                  .sort_order = SortOrder::descending,
                  .sort_target = SortTarget::mod_revision,
                  .serializable = (flags & 1) != 0,
                  .keys_only = (flags & 2) != 0,
                  .count_only = (flags & 4) != 0,
                  .min_mod_revision = -1,
                  .max_mod_revision = std::numeric_limits<std::int64_t>::max(),
                  .min_create_revision = std::numeric_limits<std::int64_t>::min(),
                  .max_create_revision = 1 << 14};
    etcdserverpb::RangeRequest expected;
    expected.set_key(get.key);
    expected.set_range_end(get.range_end);
    expected.set_limit(get.limit);
    expected.set_revision(get.revision);
    expected.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
    expected.set_sort_target(etcdserverpb::RangeRequest::MOD);
    expected.set_serializable(get.serializable);
    expected.set_keys_only(get.keys_only);
    expected.set_count_only(get.count_only);
    expected.set_min_mod_revision(get.min_mod_revision);
    expected.set_max_mod_revision(get.max_mod_revision);
    expected.set_min_create_revision(get.min_create_revision);
    expected.set_max_create_revision(get.max_create_revision);
    EXPECT_EQ(encode_request(get), expected.SerializeAsString()) << flags;
  }
}

TEST(RequestEncoding, APutHasAllItsFields) {
  for (int flags = 0; flags < 8; ++flags) {
    const Put put{.key = "a",
                  .value = "b",
                  .lease = -7,
                  .prev_kv = (flags & 1) != 0,
                  .ignore_value = (flags & 2) != 0,
                  .ignore_lease = (flags & 4) != 0};
    etcdserverpb::PutRequest expected;
    expected.set_key(put.key);
    expected.set_value(put.value);
    expected.set_lease(put.lease);
    expected.set_prev_kv(put.prev_kv);
    expected.set_ignore_value(put.ignore_value);
    expected.set_ignore_lease(put.ignore_lease);
    EXPECT_EQ(encode_request(put), expected.SerializeAsString()) << flags;
  }
}

TEST(RequestEncoding, ADeleteHasAllItsFields) {
  etcdserverpb::DeleteRangeRequest expected;
  expected.set_key("a");
  expected.set_range_end("b");
  expected.set_prev_kv(true);
  EXPECT_EQ(encode_request(Delete{"a", "b", true}), expected.SerializeAsString());
}

TEST(RequestEncoding, ACompareHasItsValueEvenIfThatIsZero) {
  using Wire = etcdserverpb::Compare;
  for (const std::int64_t number : {0, 300}) {
    const std::string value(static_cast<std::size_t>(number), 'v');
    Txn txn;
    etcdserverpb::TxnRequest expected;
    const auto add = [&](Compare::Target target, Wire::CompareTarget wire_target) {
      txn.compares.push_back({"a", "b", target, Compare::Relation::less, number, value});
      Wire* wire = expected.add_compare();
      wire->set_key("a");
      wire->set_range_end("b");
      wire->set_result(Wire::LESS);
      wire->set_target(wire_target);
      return wire;
    };
    add(Compare::Target::version, Wire::VERSION)->set_version(number);
    add(Compare::Target::create_revision, Wire::CREATE)->set_create_revision(number);
    add(Compare::Target::mod_revision, Wire::MOD)->set_mod_revision(number);
    add(Compare::Target::value, Wire::VALUE)->set_value(value);
    add(Compare::Target::lease, Wire::LEASE)->set_lease(number);
    EXPECT_EQ(encode_request(txn), expected.SerializeAsString()) << number;
  }
}

TEST(RequestEncoding, NestedAndEmptyOperationsKeepTheirKindAndBranch) {
  const Txn inner{.failure = {Put{.key = "a", .value = "v"}}};
  const Txn txn{.success = {Get(), inner, Txn()}, .failure = {Delete{"b"}}};
  etcdserverpb::TxnRequest expected;
  expected.add_success()->mutable_request_range();
  auto* put = expected.add_success()->mutable_request_txn()->add_failure()->mutable_request_put();
  put->set_key("a");
  put->set_value("v");
  expected.add_success()->mutable_request_txn();
  expected.add_failure()->mutable_request_delete_range()->set_key("b");
  EXPECT_EQ(encode_request(txn), expected.SerializeAsString());
}

}  // namespace
}  // namespace conclave::client
