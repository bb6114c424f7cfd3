#include "conclave/client/core/key_namespace.h"

#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/auth.pb.h"
#include "conclave/api/election.pb.h"
#include "conclave/api/lock.pb.h"
#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

class KeyNamespaceTest : public CoreFixture {
 protected:
  using Range = std::pair<std::string, std::string>;

  void SetUp() override { open_in("team/"); }
  void open_in(const std::string& prefix) {
    const auto on_event = [this](const ClientEvent& event) { events_.push_back(event); };
    core_ = StoreCore::open(
                executor_, network_,
                {.endpoints = {"a:1", "b:1"}, .on_event = on_event, .key_namespace = prefix})
                .value();
  }
  template <class Request>
  Request sent(const test::FakeNetwork::Call& call) {
    Request request;
    EXPECT_TRUE(request.ParseFromString(call.request));
    return request;
  }
  Range range_sent_for(const std::string& key, const std::string& end) {
    core_->get({.key = key, .range_end = end}, in(kSecond), [](const auto&) {});
    const auto request = sent<etcdserverpb::RangeRequest>(network_.take_call());
    return {request.key(), request.range_end()};
  }
  void call_raw(const std::string& method, const std::string& request) {
    raw_reply_.reset();
    core_->caller().call({method, request, CallKind::write, in(kSecond)}, into(raw_reply_));
    executor_.run();
  }

  const std::string zero_{'\0'};
  std::optional<Result<std::string>> raw_reply_;
};

TEST_F(KeyNamespaceTest, NoRangeReachesOutside) {
  EXPECT_EQ(core_->key_namespace(), "team/");
  EXPECT_EQ(range_sent_for("k", ""), Range("team/k", ""));
  EXPECT_EQ(range_sent_for("a", "b"), Range("team/a", "team/b"));
  EXPECT_EQ(range_sent_for("k", zero_), Range("team/k", "team0"));
  EXPECT_EQ(range_sent_for(zero_, zero_), Range("team/" + zero_, "team0"));
  EXPECT_EQ(range_sent_for("", zero_), Range("", "")) << "for the store to refuse";
  open_in("a\xff");
  EXPECT_EQ(range_sent_for("k", zero_).second, "b");
  open_in("\xff");
  EXPECT_EQ(range_sent_for("k", zero_).second, zero_);
}

TEST_F(KeyNamespaceTest, ARetryHasThePrefixOnce) {
  core_->put({.key = "team/k", .value = "v"}, in(kSecond), [](const auto&) {});
  network_.take_call().answer(not_sent());
  executor_.run();
  const auto request = sent<etcdserverpb::PutRequest>(network_.take_call());
  EXPECT_EQ(request.key(), "team/team/k");
  EXPECT_EQ(request.value(), "v");
}

TEST_F(KeyNamespaceTest, ANestedTransactionIsTranslatedBothWays) {
  Txn inner{.compares = {value_is("c", "v")}, .success = {Delete{"d", zero_, true}}};
  inner.compares[0].range_end = "e";
  std::optional<Result<TxnResult>> result;
  core_->txn({.success = {inner}, .failure = {Put{.key = "p"}}}, in(kSecond), into(result));
  test::FakeNetwork::Call call = network_.take_call();
  const auto request = sent<etcdserverpb::TxnRequest>(call);
  const etcdserverpb::TxnRequest& nested = request.success(0).request_txn();
  EXPECT_EQ(request.failure(0).request_put().key(), "team/p");
  EXPECT_EQ(Range(nested.compare(0).key(), nested.compare(0).range_end()),
            Range("team/c", "team/e"));
  EXPECT_EQ(nested.compare(0).value(), "v");
  EXPECT_EQ(nested.success(0).request_delete_range().range_end(), "team0");

  etcdserverpb::TxnResponse reply;
  reply.set_succeeded(true);
  etcdserverpb::TxnResponse& nested_reply = *reply.add_responses()->mutable_response_txn();
  nested_reply.set_succeeded(true);
  auto& deleted = *nested_reply.add_responses()->mutable_response_delete_range()->add_prev_kvs();
  deleted.set_key("team/team/d");
  deleted.set_value("team/v");
  call.answer(reply);
  executor_.run();
  const auto& nested_result = std::get<TxnResult>(result.value().value().results.at(0));
  EXPECT_EQ(std::get<DeleteResult>(nested_result.results.at(0)).prev_kvs.at(0),
            (KeyValue{.key = "team/d", .value = "team/v"}));
}

TEST_F(KeyNamespaceTest, ALeaseListsOnlyTheKeysInside) {
  std::optional<Result<LeaseInfo>> info;
  core_->lease_info(7, true, in(kSecond), into(info));
  etcdserverpb::LeaseTimeToLiveResponse reply;
  for (const char* key : {"other/a", "team/a", "team/", "te", "team/b"}) reply.add_keys(key);
  network_.take_call().answer(reply);
  executor_.run();
  EXPECT_THAT(info.value().value().keys, testing::ElementsAre("a", "b"));
}

TEST_F(KeyNamespaceTest, AWatchResumesInsideAndChecksARestoreThere) {
  std::vector<Event> events;
  const auto watch = core_->watch({.key = "k", .range_end = zero_}, [&](const WatchNotice& notice) {
    events.insert(events.end(), notice.events.begin(), notice.events.end());
  });
  const auto accept_at = [this](std::int64_t revision) {
    executor_.run();
    const auto create = network_.stream().take<etcdserverpb::WatchRequest>().create_request();
    EXPECT_EQ(Range(create.key(), create.range_end()), Range("team/k", "team0"));
    etcdserverpb::WatchResponse reply;
    reply.set_watch_id(create.watch_id());
    reply.mutable_header()->set_revision(revision);
    reply.set_created(true);
    network_.stream().reply(reply);
    executor_.run();
    return create.watch_id();
  };
  etcdserverpb::WatchResponse reply;
  reply.set_watch_id(accept_at(5));
  mvccpb::Event& event = *reply.add_events();
  event.mutable_kv()->set_key("team/k");
  event.mutable_kv()->set_mod_revision(6);
  event.mutable_prev_kv()->set_key("team/k");
  network_.stream().reply(reply);
  network_.stream().close(lost());
  accept_at(2);
  EXPECT_EQ(events.at(0).kv.key, "k");
  EXPECT_EQ(events.at(0).prev_kv.value().key, "k");
  const auto check = sent<etcdserverpb::RangeRequest>(network_.take_call());
  EXPECT_EQ(Range(check.key(), check.range_end()), Range("team/k", "team0"));
}

TEST_F(KeyNamespaceTest, TheServersLocksAndElectionsAreInside) {
  call_raw("/v3lockpb.Lock/Lock", "");
  EXPECT_EQ(sent<v3lockpb::LockRequest>(network_.take_call()).name(), "team/");
  v3electionpb::CampaignResponse won;
  won.mutable_leader()->set_name("team/e");
  won.mutable_leader()->set_key("team/e/7");
  call_raw("/v3electionpb.Election/Campaign", "");
  network_.take_call().answer(won);
  executor_.run();
  ASSERT_TRUE(won.ParseFromString(raw_reply_.value().value()));
  EXPECT_EQ(Range(won.leader().name(), won.leader().key()), Range("e", "e/7"));
}

TEST_F(KeyNamespaceTest, AMissingRightHasItsFullName) {
  for (int attempt = 0; attempt < 3; ++attempt) {
    core_->get({.key = "a/", .range_end = "a0"}, in(kSecond), [](const auto&) {});
    network_.take_call().answer(CallStatus{7, "etcdserver: permission denied"});
    executor_.run();
  }
  EXPECT_THAT(events_.back().message, testing::EndsWith("read the prefix team/a/"));
}

TEST_F(KeyNamespaceTest, ARoleKeepsItsFullNames) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name("role");
  request.mutable_perm()->set_key("k");
  call_raw("/etcdserverpb.Auth/RoleGrantPermission", request.SerializeAsString());
  EXPECT_EQ(network_.take_call().request, request.SerializeAsString());
}

TEST_F(KeyNamespaceTest, WhatCannotBeTranslatedIsNotSent) {
  for (const char* method : {"/etcdserverpb.KV/Put", "/conclave.KV/TxnBatch"}) {
    call_raw(method, "\xff");
    EXPECT_EQ(raw_reply_.value().error().code, Errc::invalid_argument);
    int code = 0;
    const auto stream = core_->endpoints().channel(0).open(
        method, "", {[](std::string_view) {}, [&](const CallStatus& end) { code = end.code; }});
    stream->send("\xff");
    stream->finish_sending();
    executor_.run();
    EXPECT_EQ(code, 3);
    EXPECT_TRUE(network_.streams().back()->received.empty());
  }
  EXPECT_FALSE(network_.has_call());
}

}  // namespace
}  // namespace conclave::client
