// A follower's writes on their way to the leader.
#include <chrono>
#include <ctime>
#include <vector>

#include "tests/unit/replica/one_of_three_fixture.h"

namespace conclave::replica {
namespace {

using std::chrono::milliseconds;

class ForwardTest : public FollowerOfThreeTest {};

TEST_F(ForwardTest, AForwardThatMayBeLostIsSentAgainWithTheSameNumber) {
  ASSERT_TRUE(sent_after(milliseconds(2000)).empty());
  etcdserverpb::PutRequest request;
  request.set_key("k");
  etcdserverpb::PutResponse response;
  replica_->submit(5, api::PutCall{{&request, &response}}, now_);
  const std::vector<Forward> first = sent_after(milliseconds(500));
  ASSERT_EQ(first.size(), 1U);
  const std::vector<Forward> again = sent_after(milliseconds(2000));
  ASSERT_GE(again.size(), 1U);
  EXPECT_LE(again.size(), 2U);
  EXPECT_EQ(again[0].sequence, first[0].sequence);
  EXPECT_EQ(again[0].term, first[0].term);
  EXPECT_EQ(again[0].proposal, first[0].proposal);
}

// The client may have sent another write since, through another member.
TEST_F(ForwardTest, AWriteWhoseClientHasGivenUpIsNotSentAgain) {
  etcdserverpb::PutRequest request;
  request.set_key("k");
  etcdserverpb::PutResponse parked;
  etcdserverpb::PutResponse sent;
  replica_->submit(5, api::PutCall{{&request, &parked}}, now_);
  replica_->give_up(&parked);
  EXPECT_TRUE(replica_->process(now_));
  const Output output = replica_->take_output();
  ASSERT_EQ(output.answers.size(), 1U);
  EXPECT_EQ(output.answers[0].id, 5U);
  EXPECT_TRUE(sent_after(milliseconds(2000)).empty()) << "it waited for a leader";

  replica_->submit(6, api::PutCall{{&request, &sent}}, now_);
  ASSERT_EQ(sent_after(milliseconds(500)).size(), 1U);
  replica_->give_up(&sent);
  EXPECT_TRUE(sent_after(milliseconds(2000)).empty());
}

// A client with many calls under way ends its connection while there is no leader.
TEST_F(ForwardTest, ManyClientsGiveUpQuickly) {
  constexpr RequestId kCalls = 90'000;
  etcdserverpb::PutRequest request;
  request.set_key("k");
  std::vector<etcdserverpb::PutResponse> responses(kCalls);
  const auto submit_all = [&] {
    for (RequestId id = 0; id < kCalls; ++id) {
      replica_->submit(id, api::PutCall{{&request, &responses[id]}}, now_);
    }
  };
  const auto seconds_to_give_up = [&](bool last_first) {
    const std::clock_t begin = std::clock();
    for (RequestId i = 0; i < kCalls; ++i) {
      replica_->give_up(&responses[last_first ? kCalls - 1 - i : i]);
    }
    return (std::clock() - begin) / CLOCKS_PER_SEC;
  };
  submit_all();
  EXPECT_LT(seconds_to_give_up(true), 3) << "they waited for a leader";
  ASSERT_TRUE(sent_after(milliseconds(500)).empty());
  submit_all();
  EXPECT_LT(seconds_to_give_up(false), 3) << "they were sent to the leader";
}

}  // namespace
}  // namespace conclave::replica
