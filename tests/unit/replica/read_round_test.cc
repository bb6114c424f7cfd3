// A follower's reads, when the leader answers a ReadIndex request late.
#include <chrono>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "tests/unit/replica/one_of_three_fixture.h"

namespace conclave::replica {
namespace {

class ReadRoundTest : public OneOfThreeTest {
 protected:
  void hear(raft::Message message) {
    message.from = 2;
    message.term = 3;
    receive(std::move(message), now_);
  }
  // Delivers a heartbeat of the leader; returns the ReadIndex request that the follower then sends,
  // if any.
  std::optional<std::string> question() {
    hear({.kind = raft::MessageKind::heartbeat});
    EXPECT_TRUE(replica_->process(now_));
    for (const auto& message : replica_->take_output().to_peers) {
      const auto* content = std::get_if<raft::Message>(&message.content);
      if (content == nullptr || content->kind != raft::MessageKind::read_index) continue;
      return content->context;
    }
    return std::nullopt;
  }
  // How many reads are answered after the leader's response with this context.
  std::size_t answered_by(const std::string& context) {
    hear({.kind = raft::MessageKind::read_index_response, .log_index = 1, .context = context});
    EXPECT_TRUE(replica_->process(now_));
    return replica_->take_output().answers.size();
  }

  Instant now_ = kStart;
};

TEST_F(ReadRoundTest, AnAnswerToAnEarlierRequestIsIgnored) {
  etcdserverpb::RangeRequest request;
  request.set_key("k");
  etcdserverpb::RangeResponse response;
  ASSERT_EQ(question(), std::nullopt);
  replica_->submit(5, api::RangeCall{{&request, &response}}, now_);
  const std::optional<std::string> first = question();
  ASSERT_TRUE(first);
  now_ += std::chrono::seconds(2);
  const std::optional<std::string> second = question();
  ASSERT_TRUE(second);
  EXPECT_EQ(answered_by(*first), 0U);
  EXPECT_EQ(answered_by(*second), 1U);
}

TEST_F(ReadRoundTest, WaitingRequestsTakeABoundedAmountOfMemory) {
  Options options = options_of_first();
  options.walks.bytes = 10'000;
  start(std::move(options));
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(3'000, 'k'));
  std::vector<etcdserverpb::RangeResponse> responses(5);
  const auto answers = [&] {
    EXPECT_TRUE(replica_->process(now_));
    return replica_->take_output().answers;
  };
  for (RequestId id = 0; id < 4; ++id) {
    replica_->submit(id, api::RangeCall{{&request, &responses[id]}}, now_);
  }
  const auto refused = answers();
  ASSERT_EQ(refused.size(), 1U);
  EXPECT_EQ(refused[0].id, 3U);
  EXPECT_EQ(refused[0].reply, api::Refusal::too_many_requests);
  now_ += Options().request_timeout;
  replica_->tick(now_);
  EXPECT_EQ(answers().size(), 3U);
  replica_->submit(4, api::RangeCall{{&request, &responses[4]}}, now_);
  EXPECT_TRUE(answers().empty()) << "there is room again";
}

}  // namespace
}  // namespace conclave::replica
