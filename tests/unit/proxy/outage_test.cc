// What clients of a proxy hear while its store is away.
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/proxy/core_fixture.h"

namespace conclave::proxy {
namespace {

using namespace std::chrono_literals;

std::string refusal_in(const std::optional<api::Outcome>& outcome) {
  return outcome ? std::string(outcome->text()) : "no answer";
}

TEST_F(CoreTest, WithoutAStoreClientsHearSoon) {
  network_.disconnect("a:1");
  network_.disconnect("b:1");
  Asked<api::PutCall> put;
  submit(put);
  executor_.advance(6s);
  EXPECT_EQ(refusal_in(put.outcome), "etcdserver: no leader") << "nothing was done";
  put.outcome.reset();
  submit(put);
  EXPECT_TRUE(put.outcome) << "in a long outage, before its client gives up";
}

TEST_F(CoreTest, EveryKindOfCallIsRefusedBeforeItsClientGivesUp) {
  network_.disconnect("a:1");
  network_.disconnect("b:1");
  executor_.advance(2s);
  const auto expect_refusals = [this](Duration within) {
    std::tuple<Asked<api::PutCall>, Asked<api::AuthenticateCall>, Asked<api::LockCall>,
               Asked<api::LeaseKeepAliveCall>, Asked<api::SnapshotRightCall>, Asked<api::RangeCall>>
        calls;
    std::get<Asked<api::RangeCall>>(calls).request.set_serializable(true);
    std::apply([this](auto&... each) { (submit(each), ...); }, calls);
    executor_.advance(within);
    const auto texts = std::apply(
        [](const auto&... each) { return std::vector{refusal_in(each.outcome)...}; }, calls);
    EXPECT_EQ(texts, std::vector<std::string>(texts.size(), "etcdserver: no leader"));
    std::apply([this](auto&... each) { (core_->abandon(&each.response), ...); }, calls);
  };
  expect_refusals(3s);
  expect_refusals(0s);
  network_.answer_dial("a:1");
  executor_.run();
  while (network_.has_call()) EXPECT_NE(network_.take_call().method, api::PutCall::kPath);
  for (const auto& stream : network_.streams()) EXPECT_NE(stream->method, api::LockCall::kPath);
}

TEST_F(CoreTest, AWriteUnderWayIsNotRefusedWhenTheStoreIsLost) {
  Asked<api::PutCall> put;
  Asked<api::LockCall> lock;
  submit(put);
  submit(lock);
  network_.disconnect("a:1");
  network_.disconnect("b:1");
  executor_.advance(10s);
  EXPECT_FALSE(put.outcome);
  EXPECT_FALSE(lock.outcome);
}

TEST_F(CoreTest, AReadWhoseClientHasLeftIsNotSentAgain) {
  Asked<api::RangeCall> read;
  submit(read);
  executor_.advance(500ms);
  ASSERT_EQ(network_.calls(), 2U) << "one for each silent member";
  core_->abandon(&read.response);
  executor_.advance(60s);
  EXPECT_EQ(network_.calls(), 2U);
}

class RefusedWatchTest : public CoreTest {
 protected:
  void SetUp() override {
    CoreTest::SetUp();
    core_->watches().open(1, "");
    etcdserverpb::WatchCreateRequest request;
    request.set_key("k");
    core_->watches().create(1, request);
    executor_.run();
  }
  static CallStatus status_with(api::Refusal refusal) {
    const api::RefusalText text = api::text_of(refusal);
    return {static_cast<int>(text.code), std::string(text.text), true};
  }
  void refuse_for(Duration length, api::Refusal refusal) {
    for (Duration done{}; done < length; done += 50ms) {
      if (network_.has_stream()) network_.stream().close(status_with(refusal));
      executor_.advance(50ms);
    }
  }
  void accept() {
    while (!network_.has_stream()) executor_.advance(50ms);
    etcdserverpb::WatchResponse response;
    response.set_created(true);
    response.mutable_header()->set_revision(5);
    network_.stream().reply(response);
    executor_.run();
  }
};

TEST_F(RefusedWatchTest, OneStalledMemberCostsClientsNothing) {
  accept();
  refuse_for(50ms, api::Refusal::unhealthy);
  accept();
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  executor_.advance(10s);
  EXPECT_TRUE(stream_ends_.empty());
}

TEST_F(RefusedWatchTest, IfAllMembersAreStalledStreamsEnd) {
  accept();
  refuse_for(2s, api::Refusal::unhealthy);
  EXPECT_EQ(stream_ends_, std::vector{api::Refusal::unhealthy});
  EXPECT_EQ(core_->watches().store_watches(), 0U);
}

TEST_F(RefusedWatchTest, WithoutALeaderTheProxyIsCutOffOnceAnElectionWouldBeOver) {
  accept();
  refuse_for(1500ms, api::Refusal::no_leader);
  EXPECT_FALSE(core_->watches().is_cut_off());
  refuse_for(1s, api::Refusal::no_leader);
  EXPECT_TRUE(core_->watches().is_cut_off());
  EXPECT_TRUE(stream_ends_.empty()) << "the front ends only the streams that ask for a leader";
  accept();
  EXPECT_FALSE(core_->watches().is_cut_off());
}

TEST_F(RefusedWatchTest, ALockThatWasSentAwayGoesToAnotherMemberNextTime) {
  Asked<api::LockCall> first;
  submit(first);
  network_.stream().close(status_with(api::Refusal::no_leader));
  executor_.run();
  EXPECT_EQ(refusal_in(first.outcome), "etcdserver: no leader");
  Asked<api::LockCall> second;
  submit(second);
  EXPECT_EQ(network_.stream().endpoint, "b:1");
}

TEST_F(CoreTest, WithoutAStoreHealthChecksFailAtOnce) {
  network_.disconnect("a:1");
  network_.disconnect("b:1");
  executor_.advance(6s);
  Asked<api::RangeCall> probe;
  probe.credentials.is_member = true;
  submit(probe);
  EXPECT_EQ(refusal_in(probe.outcome), "etcdserver: no leader");
}

}  // namespace
}  // namespace conclave::proxy
