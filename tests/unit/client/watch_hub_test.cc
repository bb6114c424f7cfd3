#include <gtest/gtest.h>

#include "conclave/api/auth.pb.h"
#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;
using Kind = WatchNotice::Kind;

class WatchHubTest : public CoreFixture {
 protected:
  struct Watched {
    std::vector<WatchNotice> notices;
    std::unique_ptr<WatchHandle> handle;

    std::vector<std::int64_t> revisions() const {
      std::vector<std::int64_t> out;
      for (const WatchNotice& notice : notices) {
        for (const Event& event : notice.events) out.push_back(event.kv.mod_revision);
      }
      return out;
    }
    int count(Kind kind) const {
      return static_cast<int>(std::ranges::count(notices, kind, &WatchNotice::kind));
    }
  };

  std::unique_ptr<Watched> watch(const std::string& key, std::int64_t start_revision = 0,
                                 std::int64_t seen_revision = 0) {
    auto watched = std::make_unique<Watched>();
    watched->handle =
        core_->watch({.key = key, .start_revision = start_revision, .seen_revision = seen_revision},
                     [raw = watched.get()](const WatchNotice& n) { raw->notices.push_back(n); });
    executor_.run();
    return watched;
  }

  // Takes a create request from the stream and answers it.
  std::int64_t create(std::int64_t expected_start, std::int64_t revision) {
    const auto request = network_.stream().take<WatchRequest>();
    EXPECT_TRUE(request.has_create_request());
    EXPECT_EQ(request.create_request().start_revision(), expected_start);
    WatchResponse reply;
    reply.set_watch_id(request.create_request().watch_id());
    reply.set_created(true);
    reply.mutable_header()->set_revision(revision);
    send(reply);
    return reply.watch_id();
  }

  static WatchResponse events(std::int64_t id, const std::vector<std::int64_t>& revisions,
                              bool fragment = false) {
    WatchResponse reply;
    reply.set_watch_id(id);
    reply.set_fragment(fragment);
    for (const std::int64_t revision : revisions) {
      reply.add_events()->mutable_kv()->set_mod_revision(revision);
      reply.mutable_header()->set_revision(revision);
    }
    return reply;
  }

  static WatchResponse refusal(const std::string& reason) {
    WatchResponse reply;
    reply.set_watch_id(-1);
    reply.set_created(true);
    reply.set_canceled(true);
    reply.set_cancel_reason(reason);
    return reply;
  }

  void send(const WatchResponse& reply) {
    network_.stream().reply(reply);
    executor_.run();
  }
  void answer_read(std::int64_t revision, std::uint64_t cluster = 0) {
    etcdserverpb::RangeResponse reply;
    reply.mutable_header()->set_cluster_id(cluster);
    reply.mutable_header()->set_revision(revision);
    network_.take_call().answer(reply);
    executor_.run();
  }
  void lose_stream() {
    network_.stream().close(lost());
    executor_.advance(2 * kSecond);
  }
};

TEST_F(WatchHubTest, OneStreamForAllWatches) {
  open({"a:1"});
  const auto first = watch("x");
  const auto second = watch("y", 3);
  ASSERT_EQ(network_.streams().size(), 1U);
  const auto first_id = create(0, 5);
  const auto second_id = create(3, 5);
  send(events(second_id, {4}));
  send(events(first_id, {6}));
  ASSERT_EQ(first->notices.size(), 2U);
  EXPECT_EQ(first->notices[0].kind, Kind::created);
  EXPECT_EQ(first->notices[0].revision, 5);
  EXPECT_EQ(first->revisions(), (std::vector<std::int64_t>{6}));
  EXPECT_EQ(second->revisions(), (std::vector<std::int64_t>{4}));
}

TEST_F(WatchHubTest, AWatchThatReplacesAnotherBeforeTheConnectionGetsOneStream) {
  network_.disconnect("a:1");
  open({"a:1"});
  core_->watch({.key = "x"}, [](const WatchNotice&) {}).reset();
  const auto watched = watch("y");
  network_.answer_dial("a:1");
  executor_.run();
  EXPECT_EQ(network_.streams().size(), 1U);
  create(0, 5);
  EXPECT_EQ(watched->count(Kind::created), 1);
  core_->close();
  EXPECT_EQ(executor_.timers(), 0U) << "a timer would use the destroyed hub";
}

TEST_F(WatchHubTest, AWatchThatReplacesAnotherDuringAFailingLoginLeavesNoTimer) {
  open({"a:1"}, {.user = "u", .password = "p"});
  watch("x").reset();
  const auto watched = watch("y");
  network_.take_call().answer(etcdserverpb::AuthenticateResponse());
  executor_.run();
  core_->close();
  EXPECT_EQ(executor_.timers(), 0U) << "a timer would use the destroyed stream";
}

// Replays a fixed history to a watch, and breaks the stream before the n-th reply, for every n. In
// each case every event must arrive once and in order, and `created` must be reported once.
TEST_F(WatchHubTest, LosesNothingWhereverTheStreamIsLost) {
  const std::vector<std::int64_t> history{6, 7, 7, 9, 10};
  for (const std::int64_t start : {0, 6}) {
    for (int drop_before = 0; drop_before <= 5; ++drop_before) {
      SCOPED_TRACE(::testing::Message() << "start " << start << ", lost before " << drop_before);
      open({"a:1", "b:1"});
      const auto watched = watch("x", start);
      int replies = 0;
      bool dropped = false;
      std::int64_t id = 0;
      std::int64_t from = 0;
      const auto stands = [&] {
        if (!dropped && replies++ == drop_before) {
          dropped = true;
          lose_stream();
          return false;
        }
        return true;
      };
      const auto establish = [&] {
        const auto request = network_.stream().take<WatchRequest>().create_request();
        from = request.start_revision() == 0 ? 6 : request.start_revision();
        WatchResponse reply;
        id = request.watch_id();
        reply.set_watch_id(id);
        reply.set_created(true);
        reply.mutable_header()->set_revision(5);
        if (stands()) return send(reply), true;
        return false;
      };
      while (!establish()) {
      }
      for (bool again = true; again;) {
        again = false;
        for (const std::int64_t revision : {6, 7, 9, 10}) {
          if (revision < from) continue;
          if (!stands()) {
            while (!establish()) {
            }
            again = true;
            break;
          }
          send(events(id, revision == 7 ? std::vector<std::int64_t>{7, 7}
                                        : std::vector<std::int64_t>{revision}));
        }
      }
      EXPECT_EQ(watched->revisions(), history);
      EXPECT_EQ(watched->count(Kind::created), 1);
    }
  }
}

TEST_F(WatchHubTest, ResumesAtAnotherEndpointAfterTheLastDelivered) {
  open({"a:1", "b:1"});
  const auto watched = watch("x");
  send(events(create(0, 5), {6, 8}));
  network_.stream().close(lost());
  executor_.run();
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  create(9, 20);
  EXPECT_EQ(watched->count(Kind::created), 1);
}

TEST_F(WatchHubTest, WithoutEventsItResumesAfterTheRevisionOfItsCreation) {
  open({"a:1"});
  const auto watched = watch("x");
  create(0, 5);
  lose_stream();
  create(6, 9);
}

TEST_F(WatchHubTest, EventsThatComeAgainAreNotDeliveredAgain) {
  open({"a:1"});
  const auto watched = watch("x", 2);
  const auto id = create(2, 5);
  send(events(id, {3, 4}));
  send(events(id, {3, 4, 5}));
  EXPECT_EQ(watched->revisions(), (std::vector<std::int64_t>{3, 4, 5}));
}

TEST_F(WatchHubTest, FragmentsAreJoined) {
  open({"a:1"});
  const auto watched = watch("x");
  const auto id = create(0, 5);
  send(events(id, {6, 6}, /*fragment=*/true));
  send(events(id, {6}, /*fragment=*/true));
  EXPECT_EQ(watched->count(Kind::events), 0);
  send(events(id, {6}));
  ASSERT_EQ(watched->count(Kind::events), 1);
  EXPECT_EQ(watched->notices.back().events.size(), 4U);
  EXPECT_EQ(watched->notices.back().revision, 6);
}

TEST_F(WatchHubTest, HalfARevisionIsFetchedAgainWhole) {
  open({"a:1"});
  const auto watched = watch("x");
  send(events(create(0, 5), {6}, /*fragment=*/true));
  lose_stream();
  send(events(create(6, 6), {6, 6}));
  ASSERT_EQ(watched->count(Kind::events), 1);
  EXPECT_EQ(watched->notices.back().events.size(), 2U);
}

TEST_F(WatchHubTest, CompactionEndsIt) {
  open({"a:1"});
  const auto watched = watch("x", 2);
  WatchResponse reply;
  reply.set_watch_id(create(2, 50));
  reply.set_canceled(true);
  reply.set_compact_revision(40);
  send(reply);
  ASSERT_EQ(watched->notices.size(), 2U);
  EXPECT_EQ(watched->notices[1].kind, Kind::compacted);
  EXPECT_EQ(watched->notices[1].compact_revision, 40);
  EXPECT_FALSE(network_.has_stream()) << "no watch is left";
}

TEST_F(WatchHubTest, ACompactedWatchIsCancelledIfOthersKeepTheStream) {
  open({"a:1"});
  const auto compacted = watch("x", 2);
  const auto stays = watch("y");
  WatchResponse reply;
  reply.set_watch_id(create(2, 50));
  const auto other_id = create(0, 50);
  reply.set_canceled(true);
  reply.set_compact_revision(40);
  send(reply);
  EXPECT_EQ(network_.stream().take<WatchRequest>().cancel_request().watch_id(), reply.watch_id());

  // This is the server's answer to the cancellation.
  reply.clear_compact_revision();
  send(reply);
  send(events(other_id, {51}));
  EXPECT_EQ(compacted->notices.size(), 2U);
  EXPECT_EQ(stays->revisions(), (std::vector<std::int64_t>{51}));
}

TEST_F(WatchHubTest, RefusedCreateIsTheOldestUnanswered) {
  open({"a:1"});
  const auto first = watch("x");
  const auto second = watch("y");
  create(0, 5);
  WatchResponse reply;
  reply.set_watch_id(-1);
  reply.set_created(true);
  reply.set_canceled(true);
  reply.set_cancel_reason("mvcc: watcher range is empty");
  send(reply);
  EXPECT_EQ(first->count(Kind::failed), 0);
  ASSERT_EQ(second->count(Kind::failed), 1);
  EXPECT_EQ(second->notices[0].error.code, Errc::invalid_argument);
}

TEST_F(WatchHubTest, OnlyTheProgressOfASoundServerMovesItOn) {
  open({"a:1"});
  for (const auto& [version, is_sound] : {std::pair("3.3.40", false),
                                          {"3.4.30", false},
                                          {"3.4.31", true},
                                          {"3.5.12", false},
                                          {"3.5.13", true},
                                          {"3.7.0", true},
                                          {"", false}}) {
    SCOPED_TRACE(version);
    const auto quiet = watch("x");
    WatchResponse progress;
    progress.set_watch_id(create(0, 5));
    executor_.advance(4 * kSecond);
    etcdserverpb::StatusResponse status;
    status.set_version(version);
    network_.take_call().answer(status);
    executor_.run();
    EXPECT_EQ(std::exchange(network_.stream().received, {}).size(), is_sound ? 1U : 0U);
    const auto later = watch("y", 3);
    create(3, 100);
    progress.mutable_header()->set_revision(50);
    send(progress);
    progress.set_watch_id(-1);
    progress.mutable_header()->set_revision(100);
    send(progress);
    EXPECT_EQ(quiet->count(Kind::progress), 1) << "the hub keeps its own answers to itself";
    lose_stream();
    create(is_sound ? 101 : 6, 100);
    create(3, 100);
  }
}

TEST_F(WatchHubTest, DestroyedHandleCancelsAndHearsNothingMore) {
  open({"a:1"});
  auto gone = watch("x");
  auto pending = watch("z");
  const auto stays = watch("y");
  const auto id = create(0, 5);
  gone->handle.reset();
  pending->handle.reset();
  send(events(id, {6}));
  EXPECT_EQ(gone->revisions().size(), 0U);
  // A watch whose creation is not answered yet is cancelled as soon as the answer comes.
  const auto pending_id = create(0, 5);
  create(0, 5);
  EXPECT_TRUE(pending->notices.empty());
  EXPECT_EQ(network_.stream().take<WatchRequest>().cancel_request().watch_id(), id);
  EXPECT_EQ(network_.stream().take<WatchRequest>().cancel_request().watch_id(), pending_id);
  EXPECT_EQ(stays->count(Kind::created), 1);
}

TEST_F(WatchHubTest, HandleMayBeDestroyedByItsOwnSink) {
  open({"a:1"});
  std::unique_ptr<WatchHandle> handle;
  int heard = 0;
  handle = core_->watch({.key = "x"}, [&](const WatchNotice&) {
    ++heard;
    handle.reset();
  });
  executor_.run();
  const auto id = create(0, 5);
  EXPECT_EQ(heard, 1);
  EXPECT_FALSE(network_.has_stream());
  (void)id;
}

TEST_F(WatchHubTest, SilentServerIsLeft) {
  open({"a:1", "b:1"});
  const auto watched = watch("x");
  executor_.advance(4 * kSecond);
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  create(0, 5);
  executor_.advance(60 * kSecond);
  EXPECT_EQ(network_.streams().size(), 2U) << "a watch that stands may be quiet";
}

TEST_F(WatchHubTest, LeavesAnEndpointThatStalledACall) {
  open({"a:1", "b:1"});
  const auto watched = watch("x");
  create(0, 5);
  std::optional<Result<GetResult>> got;
  core_->get({.key = "k"}, in(4 * kSecond), into(got));
  executor_.advance(2 * kSecond);
  network_.take_call().answer({kDeadlineExceeded, "Deadline Exceeded"});
  executor_.run();
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  create(6, 5);
}

TEST_F(WatchHubTest, LeavesAnEndpointThatNeverAnswersAnOvertakenRead) {
  open({"a:1", "b:1"});
  const auto watched = watch("x");
  create(0, 5);
  std::optional<Result<GetResult>> got;
  core_->get({.key = "k"}, in(4 * kSecond), into(got));
  executor_.advance(std::chrono::milliseconds(600));
  const auto unanswered = network_.take_call();
  network_.take_call().answer({}, etcdserverpb::RangeResponse().SerializeAsString());
  executor_.run();
  ASSERT_TRUE(got && *got);
  EXPECT_EQ(network_.stream().endpoint, "a:1") << "it may only be slow";
  executor_.advance(std::chrono::milliseconds(600));
  EXPECT_EQ(network_.stream().endpoint, "b:1");
}

TEST_F(WatchHubTest, PausesWhileNobodyCanBeReached) {
  open({"a:1", "b:1"});
  const auto watched = watch("x");
  for (int i = 0; i < 1000; ++i) {
    if (network_.has_stream()) network_.stream().close(not_sent());
    executor_.advance(std::chrono::milliseconds(10));
  }
  EXPECT_LT(network_.streams().size(), 60U);
  EXPECT_GT(network_.streams().size(), 10U);
  EXPECT_TRUE(watched->notices.empty());
}

TEST_F(WatchHubTest, DeniedWatchFailsAfterOneNewToken) {
  open({"a:1"}, {.user = "ann", .password = "secret"});
  const auto watched = watch("x");
  for (const char* token : {"t1", "t2"}) {
    etcdserverpb::AuthenticateResponse reply;
    reply.set_token(token);
    network_.take_call().answer(reply);
    executor_.run();
    EXPECT_EQ(network_.stream().token, token);
    WatchResponse denied;
    denied.set_watch_id(network_.stream().take<WatchRequest>().create_request().watch_id());
    denied.set_created(true);
    denied.set_canceled(true);
    denied.set_cancel_reason(
        "rpc error: code = PermissionDenied desc = etcdserver: permission denied");
    send(denied);
    executor_.advance(kSecond);
  }
  ASSERT_EQ(watched->count(Kind::failed), 1);
  EXPECT_EQ(watched->notices[0].error.code, Errc::permission_denied);
}

TEST_F(WatchHubTest, DeniedWatchWithASignedTokenFailsOnlyIfAReadIsDeniedToo) {
  open({"a:1"}, {.user = "ann", .password = "secret"});
  const auto watched = watch("x");
  for (int round = 0; round < 4; ++round) {
    EXPECT_EQ(watched->count(Kind::failed), 0);
    etcdserverpb::AuthenticateResponse reply;
    reply.set_token("a.signed." + std::to_string(round));
    network_.take_call().answer(reply);
    executor_.run();
    WatchResponse denied;
    denied.set_watch_id(network_.stream().take<WatchRequest>().create_request().watch_id());
    denied.set_created(true);
    denied.set_canceled(true);
    denied.set_cancel_reason("etcdserver: permission denied");
    send(denied);
    if (round == 3) {
      network_.take_call().answer(CallStatus{7, "etcdserver: permission denied"});
    } else if (round > 0) {
      network_.take_call().answer(etcdserverpb::RangeResponse());
    }
    executor_.advance(kSecond);
  }
  ASSERT_EQ(watched->count(Kind::failed), 1);
  EXPECT_EQ(watched->notices[0].error.reason, ErrorReason::missing_right);
}

TEST_F(WatchHubTest, NegativeStartIsRefusedWithoutAskingAnybody) {
  open({"a:1"});
  const auto watched = watch("x", -1);
  ASSERT_EQ(watched->count(Kind::failed), 1);
  EXPECT_EQ(watched->notices[0].error.code, Errc::invalid_argument);
}

TEST_F(WatchHubTest, RefusalsAheadOfEveryAcceptedWatchCostNoNewStream) {
  open({"a:1"});
  const auto first = watch("x");
  const auto second = watch("y");
  const auto third = watch("z");
  network_.stream().take<WatchRequest>();
  send(refusal("mvcc: watcher range is empty"));
  create(0, 5);
  create(0, 5);
  EXPECT_EQ(first->count(Kind::failed), 1);
  EXPECT_EQ(second->count(Kind::created), 1);
  EXPECT_EQ(third->count(Kind::created), 1);
  EXPECT_EQ(network_.streams().size(), 1U);
}

TEST_F(WatchHubTest, EachOfSeveralRefusedWatchesGetsItsOwnReason) {
  open({"a:1"});
  const auto first = watch("x");
  const auto second = watch("y");
  send(refusal("mvcc: watcher range is empty"));
  send(refusal("etcdserver: permission denied"));
  EXPECT_EQ(first->notices.at(0).error.code, Errc::invalid_argument);
  EXPECT_EQ(second->notices.at(0).error.code, Errc::permission_denied);
}

// The test plays `etcd grpc-proxy`, which numbers the watches of each stream from 0.
class RenumberingServerTest : public WatchHubTest {
 protected:
  void accept(std::int64_t id, std::uint64_t cluster = 0xa, std::int64_t revision = 5) {
    WatchResponse reply;
    reply.set_watch_id(id);
    reply.set_created(true);
    reply.mutable_header()->set_cluster_id(cluster);
    reply.mutable_header()->set_revision(revision);
    send(reply);
  }
  // Takes the only request that is open, which must create a watch of `key`.
  std::int64_t take_creation(const std::string& key) {
    EXPECT_EQ(network_.stream().received.size(), 1U);
    const auto request = network_.stream().take<WatchRequest>().create_request();
    EXPECT_EQ(request.key(), key);
    return request.start_revision();
  }
  std::unique_ptr<Watched> standing(const std::string& key, std::int64_t id) {
    auto watched = watch(key);
    take_creation(key);
    accept(id);
    return watched;
  }
  // Takes the creation of `key`, and says nothing until the hub has opened another stream.
  void pass_over(const std::string& key) {
    take_creation(key);
    const std::size_t streams = network_.streams().size();
    for (int i = 0; i < 10 && network_.streams().size() == streams; ++i) executor_.advance(kSecond);
    EXPECT_EQ(network_.streams().size(), streams + 1);
  }
  std::int64_t take_cancellation() {
    const auto request = network_.stream().take<WatchRequest>();
    EXPECT_TRUE(request.has_cancel_request());
    return request.cancel_request().watch_id();
  }
};

TEST_F(RenumberingServerTest, EventsReachTheWatchThatTheAnswerNamed) {
  open({"a:1"});
  const auto first = standing("x", 0);
  const auto second = watch("y");
  const auto third = watch("z");
  take_creation("y");
  accept(1);
  take_creation("z");
  accept(2);
  for (const std::int64_t id : {0, 1, 2, 3}) send(events(id, {6 + id}));
  EXPECT_EQ(first->revisions(), (std::vector<std::int64_t>{6}));
  EXPECT_EQ(second->revisions(), (std::vector<std::int64_t>{7}));
  EXPECT_EQ(third->revisions(), (std::vector<std::int64_t>{8}));
  EXPECT_EQ(network_.streams().size(), 1U);
}

TEST_F(RenumberingServerTest, AnAnswerToOneOfSeveralCreationsIsNotGuessedAt) {
  for (const std::int64_t answered_first : {0, 1}) {
    open({"a:1", "b:1"});
    const auto first = watch("x");
    const auto second = watch("y");
    send(events(answered_first, {6}));
    accept(answered_first);
    EXPECT_TRUE(first->notices.empty() && second->notices.empty());
    EXPECT_EQ(network_.stream().endpoint, "a:1") << "the server has not failed";
    take_creation("x");
    accept(0);
    take_creation("y");
    accept(1);
    send(events(1, {6}));
    EXPECT_EQ(first->count(Kind::events), 0);
    EXPECT_EQ(second->count(Kind::events), 1);
  }
}

TEST_F(RenumberingServerTest, ARefusalThatOvertakesDoesNotEndTheOlderWatch) {
  open({"a:1"});
  const auto allowed = watch("x");
  const auto denied = watch("y");
  const auto last = watch("z");
  send(refusal("etcdserver: permission denied"));
  accept(0);
  take_creation("x");
  accept(0);
  take_creation("y");
  send(refusal("etcdserver: permission denied"));
  take_creation("z");
  accept(1);
  EXPECT_EQ(allowed->count(Kind::failed), 0);
  EXPECT_EQ(denied->count(Kind::failed), 1);
  EXPECT_EQ(last->count(Kind::created), 1);
}

TEST_F(RenumberingServerTest, AnEmptyRangeFailsAlthoughNoReasonIsGiven) {
  open({"a:1"});
  const auto other = standing("x", 0);
  std::vector<WatchNotice> notices;
  const auto handle = core_->watch({.key = "b", .range_end = "a"},
                                   [&](const WatchNotice& notice) { notices.push_back(notice); });
  send(refusal(""));
  EXPECT_EQ(notices.at(0).error.code, Errc::invalid_argument);
  EXPECT_EQ(network_.streams().size(), 1U);
}

TEST_F(RenumberingServerTest, CancellationsUseTheServersIds) {
  open({"a:1"});
  const auto gone = standing("x", 0);
  const auto stays = standing("y", 1);
  const auto pending = watch("p");
  const auto unsent = watch("u");
  take_creation("p");
  gone->handle.reset();
  pending->handle.reset();
  unsent->handle.reset();
  EXPECT_EQ(take_cancellation(), 0);
  accept(2);
  EXPECT_EQ(take_cancellation(), 2);
  for (const std::int64_t id : {0, 2}) {
    WatchResponse canceled;
    canceled.set_watch_id(id);
    canceled.set_canceled(true);
    send(canceled);
  }
  EXPECT_TRUE(network_.stream().received.empty());
  EXPECT_EQ(stays->notices.size(), 1U);
  EXPECT_EQ(network_.streams().size(), 1U);
}

TEST_F(RenumberingServerTest, ACompactedWatchEndsAndIsCancelled) {
  open({"a:1"});
  const auto compacted = standing("x", 0);
  const auto stays = standing("y", 1);
  WatchResponse reply;
  reply.set_canceled(true);
  reply.set_compact_revision(40);
  send(reply);
  EXPECT_EQ(compacted->count(Kind::compacted), 1);
  EXPECT_EQ(stays->notices.size(), 1U);
  EXPECT_EQ(take_cancellation(), 0);
}

TEST_F(RenumberingServerTest, ProgressIsPassedOnButNeitherAskedForNorTrusted) {
  open({"a:1"});
  const auto first = standing("x", 0);
  const auto second = standing("y", 1);
  executor_.advance(120 * kSecond);
  EXPECT_FALSE(network_.has_call());
  EXPECT_TRUE(network_.stream().received.empty());
  WatchResponse progress;
  progress.mutable_header()->set_revision(50);
  send(progress);
  EXPECT_EQ(first->count(Kind::progress), 1);
  EXPECT_EQ(second->count(Kind::progress), 0);
  lose_stream();
  EXPECT_EQ(take_creation("x"), 6);
}

TEST_F(RenumberingServerTest, AMadeUpHeaderIsNoSignOfAnotherStore) {
  open({"a:1"});
  const auto watched = watch("x", 6, 5);
  accept(0, /*cluster=*/0, /*revision=*/6);
  EXPECT_EQ(watched->notices.at(0).revision, 5) << "revision 6 may not exist yet";
  for (const auto& [cluster, revision] : {std::pair(0xaU, 5), {0U, 6}, {0xaU, 5}}) {
    lose_stream();
    accept(0, cluster, revision);
    if (cluster == 0) answer_read(5, 0xa);
  }
  EXPECT_FALSE(network_.has_call()) << "nothing suggests that the store has gone back";
  send(events(0, {6}));
  EXPECT_EQ(watched->notices.size(), 2U);
  EXPECT_EQ(watched->revisions(), (std::vector<std::int64_t>{6}));
}

TEST_F(RenumberingServerTest, AfterAMadeUpHeaderAReadFindsAReplacedStore) {
  for (const auto& [cluster, revision] : {std::pair(0xaU, 4), {0xbU, 500}}) {
    open({"a:1"});
    const auto watched = standing("x", 0);
    lose_stream();
    accept(0, /*cluster=*/0, /*revision=*/6);
    answer_read(revision, cluster);
    ASSERT_EQ(watched->count(Kind::compacted), 1) << cluster;
    EXPECT_EQ(watched->notices.back().error.reason, ErrorReason::store_replaced);
  }
}

TEST_F(RenumberingServerTest, AnUnansweredCreationGoesLastAndFailsInTheEnd) {
  open({"a:1"});
  const auto gone = standing("g", 0);
  const auto unanswered = watch("x");
  const auto younger = watch("y");
  gone->handle.reset();
  network_.stream().received.pop_back();  // the cancellation
  for (int silences = 0; silences < 3; ++silences) {
    EXPECT_TRUE(unanswered->notices.empty());
    pass_over("x");
    take_creation("y");
    accept(0);
  }
  EXPECT_EQ(unanswered->notices.at(0).kind, Kind::failed);
  EXPECT_EQ(unanswered->notices.at(0).error.code, Errc::unavailable);
  EXPECT_TRUE(network_.stream().received.empty());
  send(events(0, {6}));
  EXPECT_EQ(younger->revisions(), (std::vector<std::int64_t>{6}));
}

TEST_F(RenumberingServerTest, AServerThatAnswersNothingFailsNoWatch) {
  open({"a:1"});
  const auto first = standing("x", 0);
  const auto second = standing("y", 1);
  lose_stream();
  for (int round = 0; round < 5; ++round) {
    pass_over("x");
    pass_over("y");
  }
  EXPECT_EQ(first->count(Kind::failed) + second->count(Kind::failed), 0);
}

TEST_F(RenumberingServerTest, AnAnswerForgivesEarlierSilences) {
  open({"a:1"});
  const auto first = standing("x", 0);
  const auto second = watch("y");
  for (int round = 0; round < 5; ++round) {
    pass_over("y");
    take_creation("x");
    accept(0);
    take_creation("y");
    accept(1);
    lose_stream();
    take_creation("x");
    accept(0);
  }
  EXPECT_EQ(second->count(Kind::failed), 0);
}

TEST_F(RenumberingServerTest, ASecondAcceptanceIsIgnored) {
  open({"a:1"});
  const auto first = standing("x", 0);
  accept(0);
  accept(7);
  EXPECT_TRUE(network_.stream().received.empty()) << "nothing is cancelled";
  const auto second = watch("y");
  accept(0);
  EXPECT_TRUE(second->notices.empty());
  accept(1);
  send(events(0, {6}));
  send(events(1, {7}));
  EXPECT_EQ(first->revisions(), (std::vector<std::int64_t>{6}));
  EXPECT_EQ(second->revisions(), (std::vector<std::int64_t>{7}));
}

TEST_F(RenumberingServerTest, ASecondAcceptanceOfTheHubsOwnIdIsIgnored) {
  open({"a:1"});
  const auto first = watch("x");
  const auto second = watch("y");
  accept(create(0, 5));
  EXPECT_TRUE(second->notices.empty());
}

TEST_F(RenumberingServerTest, EachNewStreamMayReachAnotherKindOfServer) {
  open({"a:1"});
  const auto first = standing("x", 0);
  const auto second = standing("y", 1);
  const auto third = standing("z", 2);
  lose_stream();
  const auto accept_proposed_id = [this] {
    const std::int64_t id = network_.stream().take<WatchRequest>().create_request().watch_id();
    accept(id);
    return id;
  };
  const std::int64_t first_id = accept_proposed_id();
  EXPECT_EQ(network_.stream().received.size(), 2U) << "this server takes all at once";
  accept_proposed_id();
  accept_proposed_id();
  send(events(1, {6}));
  send(events(first_id, {7}));
  lose_stream();
  EXPECT_EQ(network_.stream().received.size(), 3U);
  accept(2);
  EXPECT_EQ(take_creation("x"), 8);
  accept(0);
  send(events(0, {8}));
  send(events(2, {9}));
  EXPECT_EQ(first->revisions(), (std::vector<std::int64_t>{7, 8}));
  EXPECT_TRUE(second->revisions().empty() && third->revisions().empty());
}

class ReplacedStoreTest : public WatchHubTest {
 protected:
  // Answers the newest create request as a member of `cluster` that is at `revision`.
  void create_at(std::uint64_t cluster, std::int64_t revision) {
    const auto request = network_.stream().take<WatchRequest>();
    WatchResponse reply;
    reply.set_watch_id(request.create_request().watch_id());
    reply.set_created(true);
    reply.mutable_header()->set_cluster_id(cluster);
    reply.mutable_header()->set_revision(revision);
    send(reply);
  }
};

TEST_F(ReplacedStoreTest, AnotherClusterEndsTheWatchAndIsNamed) {
  open({"a:1"});
  const auto watched = watch("x");
  create_at(0xa, 50);
  lose_stream();
  create_at(0xb, 500);
  ASSERT_EQ(watched->notices.size(), 2U);
  EXPECT_EQ(watched->notices[1].kind, Kind::compacted) << "what was read is worth nothing here";
  EXPECT_NE(watched->notices[1].error.message.find("b instead of a"), std::string::npos);
  EXPECT_EQ(core_->cluster_id(), 0xbU);
}

TEST_F(ReplacedStoreTest, AStoreThatHasGoneBackEndsTheWatch) {
  open({"a:1"});
  const auto watched = watch("x");
  create_at(0xa, 50);
  lose_stream();
  create_at(0xa, 7);
  EXPECT_EQ(watched->notices.size(), 1U) << "the member may only be behind";
  answer_read(7);
  ASSERT_EQ(watched->notices.size(), 2U);
  EXPECT_EQ(watched->notices[1].kind, Kind::compacted);
  EXPECT_NE(watched->notices[1].error.message.find("from revision 50 to 7"), std::string::npos);
}

TEST_F(ReplacedStoreTest, TheServerIsToldThatTheWatchHasEnded) {
  open({"a:1"});
  const auto ended = watch("x", 51, 50);
  const auto stays = watch("y");
  const auto id = create(51, 7);
  create(0, 7);
  answer_read(7);
  EXPECT_EQ(ended->count(Kind::compacted), 1);
  EXPECT_EQ(network_.stream().take<WatchRequest>().cancel_request().watch_id(), id);
}

TEST_F(ReplacedStoreTest, AStoreWithLessThanItsUserHasSeenEndsTheWatch) {
  open({"a:1"});
  const auto watched = watch("x", 51, 50);
  create_at(0xa, 7);
  answer_read(7);
  ASSERT_EQ(watched->notices.size(), 2U);
  EXPECT_EQ(watched->notices[1].kind, Kind::compacted);
}

TEST_F(ReplacedStoreTest, AMemberThatIsBehindEndsNothing) {
  open({"a:1"});
  const auto watched = watch("x");
  create_at(0xa, 50);
  lose_stream();
  create_at(0xa, 7);
  answer_read(51);
  EXPECT_EQ(watched->notices.size(), 1U);
  EXPECT_FALSE(network_.has_call());
}

TEST_F(ReplacedStoreTest, AServerThatKeepsTheHubsIdsMayMakeUpHeadersToo) {
  open({"a:1"});
  const auto watched = watch("x");
  create_at(0xa, 50);
  lose_stream();
  create_at(0, 51);
  answer_read(50, 0xa);
  EXPECT_EQ(watched->notices.size(), 1U);
}

TEST_F(ReplacedStoreTest, AWatchOfTheFutureWaitsForIt) {
  open({"a:1"});
  const auto watched = watch("x", 1000);
  create_at(0xa, 7);
  lose_stream();
  create_at(0xa, 8);
  EXPECT_FALSE(network_.has_call());
  EXPECT_EQ(watched->notices.size(), 1U);
}

}  // namespace
}  // namespace conclave::client
