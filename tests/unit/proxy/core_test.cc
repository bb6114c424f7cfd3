// Calls that a proxy passes on; the test plays the store.
#include "conclave/proxy/core.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "tests/unit/proxy/core_fixture.h"

namespace conclave::proxy {
namespace {

using namespace std::chrono_literals;
using namespace etcdserverpb;  // NOLINT: the messages that the test is about

TEST_F(CoreTest, PassesRequestTokenAndAnswerOn) {
  Asked<api::PutCall> put;
  put.request.set_key("a");
  put.credentials.token = "ann's";
  submit(put);
  auto call = network_.take_call();
  EXPECT_EQ(call.method, "/etcdserverpb.KV/Put");
  EXPECT_EQ(call.request, put.request.SerializeAsString());
  EXPECT_EQ(call.token, "ann's");
  PutResponse response;
  response.mutable_header()->set_revision(5);
  call.answer(response);
  executor_.run();
  ASSERT_TRUE(put.outcome);
  EXPECT_TRUE(put.outcome->has_value());
  EXPECT_EQ(put.response.header().revision(), 5);
}

TEST_F(CoreTest, AWriteWhoseAnswerIsLostIsNotSentAgain) {
  Asked<api::PutCall> put;
  submit(put);
  network_.take_call().answer({14, "Socket closed", true});
  executor_.advance(20s);
  ASSERT_TRUE(put.outcome && !put.outcome->has_value());
  EXPECT_EQ(put.outcome->text(), "etcdserver: request timed out, possibly due to connection lost");
  EXPECT_FALSE(network_.has_call());
}

TEST_F(CoreTest, AWriteThatWasNeverSentGoesToTheNextMember) {
  Asked<api::PutCall> put;
  submit(put);
  network_.take_call().answer({14, "failed to connect to all addresses", false});
  executor_.advance(1s);
  auto again = network_.take_call();
  EXPECT_EQ(again.endpoint, "b:1");
  again.answer(PutResponse());
  executor_.run();
  EXPECT_TRUE(put.outcome && put.outcome->has_value());
}

TEST_F(CoreTest, ASlowWriteIsWaitedFor) {
  Asked<api::DefragmentCall> defragment;
  submit(defragment);
  auto call = network_.take_call();
  executor_.advance(60s);
  EXPECT_FALSE(defragment.outcome);
  EXPECT_FALSE(network_.has_call()) << "another member would be defragmented, too";
  call.answer(DefragmentResponse());
  executor_.run();
  EXPECT_TRUE(defragment.outcome && defragment.outcome->has_value());
}

TEST_F(CoreTest, AnAbandonedCallIsOver) {
  Asked<api::RangeCall> range;
  submit(range);
  core_->abandon(&range.response);
  EXPECT_TRUE(range.outcome && !range.outcome->has_value());
  network_.take_call().answer(RangeResponse());
  executor_.run();
}

TEST_F(CoreTest, AnAbandonedWriteIsNotSentLater) {
  const CallStatus unsent{14, "failed to connect to all addresses", false};
  Asked<api::PutCall> waits;
  submit(waits);
  while (network_.has_call()) {
    network_.take_call().answer(unsent);
    executor_.run();
  }
  core_->abandon(&waits.response);
  Asked<api::PutCall> under_way;
  submit(under_way);
  core_->abandon(&under_way.response);
  network_.take_call().answer(unsent);
  executor_.advance(10s);
  EXPECT_FALSE(network_.has_call());
}

TEST_F(CoreTest, EqualReadsShareAnAnswerUntilItIsOld) {
  Asked<api::RangeCall> reads[5];
  for (auto& read : reads) {
    read.request.set_key("a");
    read.request.set_serializable(true);
  }
  submit(reads[0]);
  submit(reads[1]);
  auto call = network_.take_call();
  EXPECT_FALSE(network_.has_call());
  RangeResponse response;
  response.mutable_header()->set_revision(5);
  call.answer(response);
  executor_.run();
  submit(reads[2]);
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(reads[i].outcome && reads[i].outcome->has_value());
    EXPECT_EQ(reads[i].response.header().revision(), 5);
  }
  reads[3].credentials.token = "another's";
  submit(reads[3]);
  ASSERT_TRUE(network_.has_call()) << "the store says who may read what";
  network_.take_call();
  executor_.advance(1001ms);
  submit(reads[4]);
  EXPECT_TRUE(network_.has_call());
}

TEST_F(CoreTest, AReadIsNoOlderThanAWriteOfItsKeys) {
  Asked<api::RangeCall> before;
  Asked<api::RangeCall> under_way;
  Asked<api::RangeCall> after;
  for (auto* read : {&before, &under_way, &after}) {
    read->request.set_key("a");
    read->request.set_range_end("c");
    read->request.set_serializable(true);
  }
  submit(before);
  auto first = network_.take_call();
  Asked<api::PutCall> put;
  put.request.set_key("b");
  submit(put);
  PutResponse done;
  done.mutable_header()->set_revision(7);
  network_.take_call().answer(done);
  executor_.run();
  submit(under_way);
  EXPECT_TRUE(network_.has_call()) << "the read that is under way may have been earlier";
  RangeResponse response;
  response.mutable_header()->set_revision(7);
  network_.take_call().answer(response);
  first.answer(RangeResponse());
  executor_.run();
  submit(after);
  ASSERT_TRUE(after.outcome);
  EXPECT_EQ(after.response.header().revision(), 7);
}

TEST_F(CoreTest, AReadIsNoOlderThanAWriteAfterARestore) {
  Asked<api::RangeCall> reads[2];
  for (auto& read : reads) {
    read.request.set_key("a");
    read.request.set_serializable(true);
  }
  submit(reads[0]);
  RangeResponse before;
  before.mutable_header()->set_revision(7);
  network_.take_call().answer(before);
  executor_.run();
  Asked<api::PutCall> put;
  put.request.set_key("a");
  submit(put);
  PutResponse done;
  done.mutable_header()->set_revision(7);
  network_.take_call().answer(done);
  executor_.run();
  submit(reads[1]);
  ASSERT_TRUE(network_.has_call()) << "the cache has the value from before the restore";
  network_.take_call().answer(RangeResponse());
  executor_.run();
}

TEST_F(CoreTest, AReadIsNoOlderThanATurn) {
  Asked<api::RangeCall> reads[4];
  for (auto& read : reads) read.request.set_serializable(true);
  const auto is_cached = [this](Asked<api::RangeCall>& read) {
    submit(read);
    if (!network_.has_call()) return true;
    network_.take_call().answer(RangeResponse());
    executor_.run();
    return false;
  };
  EXPECT_FALSE(is_cached(reads[0]));
  EXPECT_TRUE(is_cached(reads[1]));
  Asked<api::LockCall> lock;
  submit(lock);
  network_.stream().close({14, "Socket closed", true});
  executor_.run();
  EXPECT_FALSE(is_cached(reads[2]));
  Asked<api::UnlockCall> unlock;
  submit(unlock);
  network_.take_call().answer(v3lockpb::UnlockResponse());
  executor_.run();
  EXPECT_FALSE(is_cached(reads[3]));
}

class ProxyLoginTest : public CoreTest {
 protected:
  void answer_login(const std::string& token) {
    auto call = network_.take_call();
    EXPECT_EQ(call.method, "/etcdserverpb.Auth/Authenticate");
    AuthenticateResponse response;
    response.set_token(token);
    call.answer(response);
    executor_.run();
  }
  // The token that a client gets if the store issues `fresh`, and answers a trial of an earlier
  // token with `trial`, or never if that is not `sent`.
  std::string token_for(const std::string& fresh, const CallStatus& trial = {}) {
    Asked<api::AuthenticateCall> login;
    submit(login);
    answer_login(fresh);
    if (network_.has_call() && trial.sent) network_.take_call().answer(trial);
    executor_.advance(trial.sent ? 0s : 1s);
    EXPECT_TRUE(login.outcome && login.outcome->has_value());
    return login.response.token();
  }

  const CallStatus rejected_{16, "etcdserver: invalid auth token", true};
};

TEST_F(ProxyLoginTest, ClientsShareATokenWhileTheStoreAcceptsIt) {
  EXPECT_EQ(token_for("t1"), "t1");
  EXPECT_EQ(token_for("t2"), "t1");
  EXPECT_EQ(token_for("t3", {7, "etcdserver: permission denied", true}), "t1");
  EXPECT_EQ(token_for("t4", rejected_), "t4");
  EXPECT_EQ(token_for("t5", {3, "etcdserver: revision of auth store is old", true}), "t5");
  Asked<api::PutCall> put;
  put.credentials.token = "t5";
  submit(put);
  network_.take_call().answer(rejected_);
  executor_.run();
  EXPECT_EQ(token_for("t6"), "t6");
  EXPECT_EQ(token_for("t7", {0, "", false}), "t7") << "a restored etcd lets an old token wait";
}

TEST_F(ProxyLoginTest, OnlyALoginThatBeganLaterAnswersAClient) {
  Asked<api::AuthenticateCall> logins[3];
  for (auto& login : logins) {
    login.request.set_name("ann");
    submit(login);
  }
  answer_login("t1");
  EXPECT_EQ(logins[0].response.token(), "t1");
  auto next = network_.take_call();
  EXPECT_EQ(next.request, logins[1].request.SerializeAsString());
  EXPECT_FALSE(network_.has_call()) << "the two others share one";
  next.answer({3, "etcdserver: authentication failed, invalid user ID or password", true});
  executor_.run();
  for (const int i : {1, 2}) {
    EXPECT_TRUE(logins[i].outcome && !logins[i].outcome->has_value()) << "ann was deleted";
    EXPECT_EQ(logins[i].response.token(), "");
  }
}

TEST_F(ProxyLoginTest, ATokenThatMayBeDeadIsGivenToNobody) {
  EXPECT_EQ(token_for("t1"), "t1");
  Asked<api::LockCall> lock;
  lock.credentials.token = "t1";
  submit(lock);
  network_.stream().close(rejected_);
  executor_.run();
  EXPECT_EQ(token_for("t2"), "t2");
  Asked<api::SnapshotRightCall> snapshot;
  snapshot.credentials.token = "t2";
  submit(snapshot);
  network_.stream().close(rejected_);
  executor_.run();
  EXPECT_EQ(token_for("t3"), "t3");
  executor_.advance(50s);
  EXPECT_EQ(token_for("unused"), "t3");
  executor_.advance(70s);
  EXPECT_EQ(token_for("t4"), "t4") << "nobody has used it for too long";
}

TEST_F(ProxyLoginTest, ALoginWhoseClientHasLeftKeepsNobodyWaiting) {
  Asked<api::AuthenticateCall> left;
  Asked<api::AuthenticateCall> other;
  submit(left);
  core_->abandon(&left.response);
  executor_.advance(70s);
  submit(other);
  answer_login("t1");
  answer_login("t2");
  network_.take_call().answer(RangeResponse());
  executor_.run();
  ASSERT_TRUE(other.outcome);
  EXPECT_EQ(other.response.token(), "t1");
}

TEST_F(CoreTest, ASnapshotThatSomebodyHasLeftIsGivenToNobody) {
  Asked<api::SnapshotRightCall> asked;
  for (const std::string piece : {"left", "own"}) {
    asked.outcome.reset();
    submit(asked);
    SnapshotResponse response;
    response.set_blob(piece);
    network_.stream().reply(response);
    executor_.run();
    ASSERT_TRUE(asked.outcome && asked.outcome->has_value());
  }
  const std::unique_ptr<SnapshotStream> stream = core_->take_snapshot(&asked.credentials);
  ASSERT_NE(stream, nullptr);
  std::string first;
  stream->next([&first](const SnapshotStream::Piece& piece) { first = piece->value_or(""); });
  EXPECT_EQ(first, "own");
}

TEST_F(CoreTest, ASnapshotComesFromTheMemberThatSendsFirst) {
  for (const bool is_only_slow : {false, true}) {
    Asked<api::SnapshotRightCall> asked;
    submit(asked);
    const auto silent = network_.streams().back();
    executor_.advance(2s);
    const auto next = network_.streams().back();
    ASSERT_NE(next->endpoint, silent->endpoint);
    SnapshotResponse response;
    response.set_blob("piece");
    (is_only_slow ? silent : next)->reply(response);
    executor_.run();
    ASSERT_TRUE(asked.outcome && asked.outcome->has_value());
    EXPECT_EQ(silent->alive(), is_only_slow);
    EXPECT_EQ(next->alive(), !is_only_slow);
  }
}

TEST_F(CoreTest, RenewalsOfAllClientsShareAStream) {
  Asked<api::LeaseKeepAliveCall> one;
  Asked<api::LeaseKeepAliveCall> other;
  one.request.set_id(7);
  other.request.set_id(8);
  submit(one);
  submit(other);
  ASSERT_EQ(network_.streams().size(), 1U);
  for (const std::int64_t id : {7, 8}) {
    EXPECT_EQ(network_.stream().take<LeaseKeepAliveRequest>().id(), id);
    LeaseKeepAliveResponse response;
    response.set_id(id);
    response.set_ttl(id == 7 ? 10 : 0);
    response.mutable_header()->set_revision(3);
    network_.stream().reply(response);
  }
  executor_.run();
  ASSERT_TRUE(one.outcome && other.outcome);
  EXPECT_EQ(one.response.ttl(), 10);
  EXPECT_TRUE(other.outcome->has_value()) << "an unknown lease is no error";
  EXPECT_EQ(other.response.ttl(), 0);
  EXPECT_EQ(other.response.header().revision(), 3);
}

TEST_F(CoreTest, EventsMayOvertakeTheProofThatTheStoreIsTheSame) {
  core_->watches().open(1, "");
  WatchCreateRequest request;
  request.set_key("a");
  core_->watches().create(1, request);
  const auto create = [&](std::int64_t revision) {
    WatchResponse created;
    created.set_created(true);
    created.mutable_header()->set_revision(revision);
    network_.stream().reply(created);
    executor_.run();
  };
  create(100);
  network_.stream().close({14, "Socket closed", true});
  executor_.run();
  create(98);  // by a member that is late
  ASSERT_TRUE(network_.has_call()) << "the store may have gone back";
  WatchResponse event;
  event.mutable_header()->set_revision(105);
  event.add_events()->mutable_kv()->set_mod_revision(105);
  network_.stream().reply(event);
  executor_.run();
  RangeResponse response;
  response.mutable_header()->set_revision(103);
  network_.take_call().answer(response);
  executor_.run();
  EXPECT_EQ(core_->watches().store_watches(), 1U);
}

TEST_F(CoreTest, AMadeUpHeaderIsNoRevisionThatTheStoreHasHad) {
  core_->watches().open(1, "");
  WatchCreateRequest request;
  request.set_key("a");
  request.set_start_revision(6);
  core_->watches().create(1, request);
  const auto accept_and_break = [&](std::uint64_t cluster, std::int64_t revision) {
    WatchResponse created;
    created.set_created(true);
    created.mutable_header()->set_cluster_id(cluster);
    created.mutable_header()->set_revision(revision);
    network_.stream().reply(created);
    network_.stream().close({14, "Socket closed", true});
    executor_.run();
  };
  accept_and_break(0, 6);
  accept_and_break(0xa, 5);
  EXPECT_FALSE(network_.has_call()) << "revision 6 has never existed";
  accept_and_break(0, 6);
  RangeResponse restored;
  restored.mutable_header()->set_revision(4);
  network_.take_call().answer(restored);
  executor_.run();
  EXPECT_EQ(core_->watches().store_watches(), 0U);
}

// The store ends the stream of a client that renews a lease it may not write.
TEST_F(CoreTest, ARefusedRenewalDisturbsNoOther) {
  Asked<api::LeaseKeepAliveCall> allowed;
  Asked<api::LeaseKeepAliveCall> refused;
  allowed.request.set_id(7);
  refused.request.set_id(8);
  submit(allowed);
  submit(refused);
  const CallStatus denied{7, "etcdserver: permission denied", true};
  network_.stream().close(denied);
  executor_.run();
  ASSERT_EQ(network_.streams().size(), 3U);
  for (std::size_t i = 1; i < 3; ++i) {
    auto& stream = *network_.streams()[i];
    const auto request = stream.take<LeaseKeepAliveRequest>();
    if (request.id() == 8) {
      stream.close(denied);
      continue;
    }
    LeaseKeepAliveResponse response;
    response.set_id(7);
    response.set_ttl(10);
    stream.reply(response);
  }
  executor_.run();
  ASSERT_TRUE(allowed.outcome && refused.outcome);
  EXPECT_EQ(allowed.response.ttl(), 10);
  EXPECT_EQ(refused.outcome->code(), api::StatusCode::permission_denied);
}

TEST_F(CoreTest, ALongListIsReadInPagesAtOneRevision) {
  struct Room final : api::ResponseRoom {
    std::uint64_t client() const override { return 1; }
    Verdict ask() const override { return verdict; }
    void grew(std::uint64_t, bool) override {}
    void start_over() override {}
    bool is_long() const override { return true; }
    Verdict verdict = Verdict::wait;
  } room;
  Asked<api::RangeCall> list;
  list.request.set_key("a");
  list.request.set_range_end("z");
  core_->submit_in(room, api::RangeCall{{&list.request, &list.response}},
                   [&list](const api::Outcome& outcome) { list.outcome = outcome; });
  const auto answer = [this](const std::string& key, std::int64_t revision, std::int64_t count) {
    executor_.advance(10ms);
    auto call = network_.take_call();
    RangeResponse page;
    page.mutable_header()->set_revision(revision);
    page.set_count(count);
    page.set_more(count > 1);
    page.add_kvs()->set_key(key);
    page.mutable_kvs(0)->set_value(std::string(1 << 20, 'v'));
    call.answer(page);
    executor_.advance(10ms);
    RangeRequest request;
    EXPECT_TRUE(request.ParseFromString(call.request));
    return request;
  };
  EXPECT_EQ(answer("b", 5, 2).limit(), PagedLists::kFirstPageKeys);
  EXPECT_FALSE(network_.has_call()) << "the response has no room";
  room.verdict = Room::Verdict::go;
  const RangeRequest second = answer("c", 9, 1);
  EXPECT_EQ(second.key(), std::string("b\0", 2));
  EXPECT_EQ(second.revision(), 5);
  EXPECT_TRUE(list.outcome.has_value());
  EXPECT_EQ(list.response.kvs_size(), 2);
  EXPECT_EQ(list.response.count(), 2);
  EXPECT_EQ(list.response.header().revision(), 5);
  EXPECT_FALSE(list.response.more());
}

}  // namespace
}  // namespace conclave::proxy
