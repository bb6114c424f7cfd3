// Members that are cut off from others, by stalled or broken connections, while callers use all of
// them.

#include <algorithm>
#include <chrono>
#include <memory>
#include <ostream>
#include <random>
#include <string>
#include <thread>

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include "conclave/api/rpc.grpc.pb.h"
#include "conclave/base/random.h"

#include "tests/support/peer_network.h"
#include "tests/system/faults/asker.h"
#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;
using Wire = PeerNetwork::Wire;

// For tests in which an unexpected election would be a failure, even on a busy machine.
constexpr ConclaveCluster::Timers kTimers{100, 1000};
constexpr ConclaveCluster::Timers kQuick{50, 500};
// The timeout of a request to a member that is cut off. Ten of them take three election timeouts.
constexpr auto kRequestTimeout = 300ms;

// How a member is cut off. Connections are cut in both directions, since a member that can dial
// another is heard and answered on its own links.
struct Cut {
  std::string name;
  Wire wire = Wire::stalled;
  bool from_leader_only = false;
};

void PrintTo(const Cut& cut, std::ostream* out) {
  *out << cut.name;
}

std::string name_of_cut(const ::testing::TestParamInfo<Cut>& info) {
  return info.param.name;
}

// A watch stream at one member, opened by a client that requires a leader.
class WatchThatRequiresALeader {
 public:
  explicit WatchThatRequiresALeader(const std::string& endpoint)
      : stub_(grpc::CreateChannel(endpoint, grpc::InsecureChannelCredentials())) {
    context_.set_deadline(std::chrono::system_clock::now() + 30s);
    context_.AddMetadata("hasleader", "true");
    stream_ = stub_.Watch(&context_);
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key("watched by nobody else");
    stream_->Write(request);
  }
  ~WatchThatRequiresALeader() { context_.TryCancel(); }
  WatchThatRequiresALeader(const WatchThatRequiresALeader&) = delete;
  WatchThatRequiresALeader& operator=(const WatchThatRequiresALeader&) = delete;

  bool next() {
    etcdserverpb::WatchResponse response;
    return stream_->Read(&response);
  }
  std::string end() {
    while (next()) {
    }
    return stream_->Finish().error_message();
  }

 private:
  etcdserverpb::Watch::Stub stub_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientReaderWriter<etcdserverpb::WatchRequest, etcdserverpb::WatchResponse>>
      stream_;
};

class CutOff : public ::testing::TestWithParam<Cut> {
 protected:
  struct View {
    std::uint64_t term = 0;
    bool leads = false;
    bool knows_leader = false;
  };
  // The view of a member that answers.
  View view(std::size_t member) {
    const auto told = cluster_.status(member);
    EXPECT_TRUE(told) << told.error().message;
    if (!told) return {};
    return {told->raftterm(), told->leader() == told->header().member_id(), told->leader() != 0};
  }
  void cut(std::size_t member, std::size_t leader) {
    const Cut& cut = GetParam();
    for (std::size_t other = 0; other < cluster_.size(); ++other) {
      if (other == member || (cut.from_leader_only && other != leader)) continue;
      network_.set(member, other, cut.wire);
      network_.set(other, member, cut.wire);
    }
  }
  // Checks that the members agree, and that the callers' history is correct.
  void expect_consistent(Load& load) {
    load.stop();
    std::printf("%s\n", load.summary().c_str());
    EXPECT_EQ(load.violations(cluster_.client()), "");
    EXPECT_TRUE(cluster_.wait_until_equal());
  }

  PeerNetwork network_;
  ConclaveCluster cluster_{3, kTimers, &network_};
};

class CutOffLeader : public CutOff {};
INSTANTIATE_TEST_SUITE_P(Faults, CutOffLeader,
                         ::testing::Values(Cut{.name = "Stalled"},
                                           Cut{.name = "Broken", .wire = Wire::broken}),
                         name_of_cut);

TEST_P(CutOffLeader, IsReplacedAndAnswersNoRequests) {
  ASSERT_TRUE(cluster_.wait_until_ready());
  Load load({.endpoints = cluster_.endpoints(), .timeout = 3s});
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s));
  Times times;
  for (int i = 0; i < rounds(1, 20); ++i) {
    const std::size_t old_leader = cluster_.wait_for_leader();
    const std::uint64_t old_term = view(old_leader).term;
    cut(old_leader, old_leader);
    const std::int64_t begin = steady_now_ns();
    std::size_t leader = old_leader;
    {
      Asker asker(cluster_, old_leader, kRequestTimeout);
      const std::int64_t served = expect_served_by_all_but(cluster_, old_leader);
      const auto accepted = load.accepted_after(begin, 30s);
      ASSERT_TRUE(accepted) << load.summary();
      times.all_ms.push_back(static_cast<double>(std::min(served, *accepted) - begin) / 1e6);
      EXPECT_TRUE(wait_until([&] { return !view(old_leader).leads; }));
      leader = cluster_.wait_for_leader();
      EXPECT_NE(leader, old_leader);
      EXPECT_GT(view(leader).term, old_term);
      EXPECT_TRUE(cluster_.read(old_leader, /*serializable=*/true, 2s));
      EXPECT_TRUE(asker.wait_for_timeouts(10));
    }
    const std::uint64_t term = view(leader).term;
    network_.heal();
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.log(old_leader);
    EXPECT_EQ(view(leader).term, term) << "the old leader has brought an election about";
    EXPECT_TRUE(view(leader).leads);
  }
  times.print("leader cut off, " + GetParam().name, kTimers.election_ms);
  EXPECT_LT(times.median_ms(), 5000 + 5 * kTimers.election_ms);
  times.expect_within(kSilentMedian, kSilentWorst, kTimers.election_ms);
  expect_consistent(load);
}

class CutOffFollower : public CutOff {};
INSTANTIATE_TEST_SUITE_P(Faults, CutOffFollower,
                         ::testing::Values(Cut{.name = "Stalled"},
                                           Cut{.name = "FromTheLeader", .from_leader_only = true},
                                           Cut{.name = "Broken", .wire = Wire::broken}),
                         name_of_cut);

TEST_P(CutOffFollower, DeposesNobody) {
  ASSERT_TRUE(cluster_.wait_until_ready());
  Load load({.endpoints = cluster_.endpoints(), .timeout = 3s});
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s));
  for (int i = 0; i < rounds(1, 4); ++i) {
    const std::size_t leader = cluster_.wait_for_leader();
    const std::size_t follower = (leader + 1) % cluster_.size();
    const std::uint64_t term = view(leader).term;
    WatchThatRequiresALeader watch(cluster_.endpoint(follower));
    ASSERT_TRUE(watch.next());
    cut(follower, leader);
    {
      Asker asker(cluster_, follower, kRequestTimeout);
      EXPECT_TRUE(asker.wait_for_timeouts(rounds(10, 30)));
      EXPECT_TRUE(wait_until([&] { return !view(follower).knows_leader; }));
      EXPECT_EQ(watch.end(), "etcdserver: no leader");
      EXPECT_TRUE(cluster_.read(follower, /*serializable=*/true, 2s));
      EXPECT_TRUE(load.accepted_after(steady_now_ns(), 10s)) << load.summary();
    }
    network_.heal();
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.log(follower);
    EXPECT_EQ(view(leader).term, term) << "the follower has brought an election about";
    EXPECT_TRUE(view(leader).leads);
  }
  expect_consistent(load);
}

// Refused connections look as if the leader's process were gone, but it still talks to the others,
// and they answer.
TEST(ClusterCuts, ALeaderWhoRefusesConnectionsStays) {
  PeerNetwork network;
  ConclaveCluster cluster(3, kQuick, &network);
  ASSERT_TRUE(cluster.wait_until_ready());
  Load load({.endpoints = cluster.endpoints(), .timeout = 3s});
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s));
  const std::size_t leader = cluster.wait_for_leader();
  const auto before = cluster.status(leader);
  ASSERT_TRUE(before) << before.error().message;
  for (int i = 0; i < rounds(2, 10); ++i) {
    network.refuse(leader);
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
    ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s)) << load.summary();
    network.heal();
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  }
  const auto after = cluster.status(leader);
  ASSERT_TRUE(after) << after.error().message;
  EXPECT_EQ(after->raftterm(), before->raftterm());
  EXPECT_EQ(after->leader(), before->leader());
  load.stop();
  std::printf("%s\n", load.summary().c_str());
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
}

// Cuts any wires at any time, whether or not a majority can still communicate, and sometimes kills
// a member.
TEST(ClusterCuts, WiresComeAndGo) {
  constexpr std::size_t kMembers = 5;
  PeerNetwork network;
  ConclaveCluster cluster(kMembers, kQuick, &network);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  Load load({.endpoints = cluster.endpoints(), .callers = 5, .timeout = 2s, .pause = 5ms});
  const std::uint64_t seed = std::random_device()();
  std::printf("seed %llu\n", static_cast<unsigned long long>(seed));
  Random random(seed);
  for (int i = 0; i < rounds(8, 80); ++i) {
    for (std::size_t from = 0; from < kMembers; ++from) {
      for (std::size_t to = 0; to < kMembers; ++to) {
        if (from == to) continue;
        const std::uint64_t choice = random.below(10);
        network.set(from, to,
                    choice == 0   ? Wire::broken
                    : choice <= 2 ? Wire::stalled
                                  : Wire::whole);
      }
    }
    const std::size_t victim = random.below(kMembers);
    const bool kills = random.chance(1, 4);
    if (kills) cluster.kill(victim);
    std::this_thread::sleep_for(std::chrono::milliseconds(100 + random.below(1500)));
    if (kills) cluster.start(victim);
    if (random.chance(1, 2)) continue;
    network.heal();
    ASSERT_TRUE(load.accepted_after(steady_now_ns(), 30s)) << load.summary();
  }
  network.heal();
  EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  load.stop();
  std::printf("%s\n", load.summary().c_str());
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
}

}  // namespace
}  // namespace conclave::test
