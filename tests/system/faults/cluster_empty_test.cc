// Members that start with an empty data directory and have the same flags all their life, as under
// an orchestrator; and when a member that has started is ready.

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/node/data_directory.h"
#include "conclave/node/identity.h"

#include "tests/support/http_connection.h"
#include "tests/support/peer_network.h"
#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

class EmptyMembers : public testing::Test {
 protected:
  // Starts the member with a list of the first `listed` members.
  void start(std::size_t index, std::size_t listed = 3, const std::string& state = "auto",
             std::vector<std::string> flags = {}) {
    std::string list;
    for (std::size_t i = 0; i < listed; ++i) {
      list += (i == 0 ? "" : ",") + cluster_.name(i) + "=" + cluster_.peer_url(i);
    }
    flags.insert(flags.end(), {"--initial-cluster", list, "--initial-cluster-state", state});
    cluster_.add_flags(std::move(flags));
    cluster_.start(index);
  }
  void found_three() {
    for (std::size_t i = 0; i < 3; ++i) start(i);
    for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(turns_ready(i));
    ASSERT_TRUE(wait_until([&] { return client_of(0).put("kept", "yes").has_value(); }));
  }
  void lose_volume(std::size_t index) {
    cluster_.kill(index);
    cluster_.wipe(index);
  }
  Client client_of(std::size_t index) {
    return *Client::connect({.endpoints = {cluster_.endpoint(index)}});
  }
  HttpAnswer page(std::size_t index, const std::string& path) {
    const std::string& endpoint = cluster_.endpoint(index);
    HttpConnection connection(
        static_cast<std::uint16_t>(std::stoi(endpoint.substr(endpoint.find(':') + 1))));
    // With HTTP/1.0 the answer does not come in chunks.
    if (!connection.send("GET " + path + " HTTP/1.0\r\n\r\n")) return {};
    HttpAnswer answer = connection.read();
    answer.body += connection.rest();
    return answer;
  }
  testing::AssertionResult holds(bool condition) {
    if (condition) return testing::AssertionSuccess();
    return testing::AssertionFailure() << cluster_.recent_output();
  }
  testing::AssertionResult turns_ready(std::size_t index) {
    return holds(wait_until([&] { return page(index, "/readyz").status == 200; }));
  }
  testing::AssertionResult has_the_data(std::size_t index) {
    if (!turns_ready(index)) return holds(false);
    const auto got = client_of(index).get(Get{.key = "kept"});
    return holds(got && got->count == 1);
  }
  // The member is alive, gives this reason for not being ready, and serves nothing.
  testing::AssertionResult waits(std::size_t index, const std::string& reason) {
    const bool says_why = wait_until([&] {
      const HttpAnswer ready = page(index, "/readyz");
      return ready.status == 503 && ready.body.find(reason) != std::string::npos;
    });
    return holds(says_why && page(index, "/livez").status == 200 &&
                 !cluster_.read(index, /*serializable=*/true, 200ms));
  }
  // Adds a member that already runs, and waits until it has the data.
  void add(std::size_t index) {
    ASSERT_TRUE(waits(index, "conclave member add " + cluster_.name(index)));
    ASSERT_TRUE(wait_until([&] { return cluster_.enter(index, /*learner=*/false).has_value(); }));
    ASSERT_TRUE(has_the_data(index));
  }

  PeerNetwork network_;
  ConclaveCluster cluster_{5, {50, 500}, &network_, ConclaveCluster::Start::later};
};

TEST_F(EmptyMembers, FoundOnlyWhenAllHaveAnsweredAndStopAtOnceMeanwhile) {
  start(0);
  start(1);
  ASSERT_TRUE(waits(0, "no answer from m2;"));
  ASSERT_TRUE(waits(1, "no answer from m2;"));
  ASSERT_TRUE(wait_until([&] { return cluster_.says(0, "m2 gives no answer at"); }));
  const std::string log = cluster_.log(0);
  EXPECT_EQ(log.find("no answer from m2;"), log.rfind("no answer from m2;")) << log;
  EXPECT_EQ(cluster_.terminate(1), 0);
  EXPECT_TRUE(std::filesystem::is_empty(cluster_.data_dir(1)));
  start(1);
  start(2);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(turns_ready(i));
}

TEST_F(EmptyMembers, AMemberKilledAtAnyMomentOfFoundingOrRecoveryGoesOn) {
  for (std::size_t i = 0; i < 3; ++i) start(i);
  for (int round = 0; round < 2; ++round) {
    for (std::chrono::milliseconds moment = 10ms; moment < 200ms; moment += 20ms) {
      std::this_thread::sleep_for(moment);
      cluster_.kill(0);
      start(0);
    }
    for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(turns_ready(i));
    ASSERT_TRUE(wait_until([&] { return client_of(1).put("kept", "yes").has_value(); }));
    lose_volume(0);
    start(0);
  }
  EXPECT_TRUE(has_the_data(0));
}

// The test makes the directory that a loss just after the member's first start can leave.
TEST_F(EmptyMembers, AMemberThatRecoversWithAnUnknownIncarnationBeginsAgain) {
  ASSERT_NO_FATAL_FAILURE(found_three());
  cluster_.kill(0);
  const server::DataDirectory directory(cluster_.data_dir(0));
  server::Identity identity = *server::decode_identity(directory.read_member()->value_or(""), "");
  ++identity.data_incarnation;
  ASSERT_TRUE(directory.write_member(encode(identity)) && directory.put_aside());
  ASSERT_TRUE(wait_until([&] { return client_of(1).put("later", "yes").has_value(); }));
  start(0);
  EXPECT_TRUE(has_the_data(0));
}

TEST_F(EmptyMembers, EachVolumeInTurnIsLostUnderLoad) {
  ASSERT_NO_FATAL_FAILURE(found_three());
  Load load({.endpoints = {cluster_.endpoint(0), cluster_.endpoint(1), cluster_.endpoint(2)},
             .pause = 10ms});
  for (std::size_t i = 0; i < 3; ++i) {
    const std::uint64_t id = cluster_.status(i).value().header().member_id();
    lose_volume(i);
    start(i);
    ASSERT_TRUE(has_the_data(i));
    EXPECT_EQ(cluster_.status(i).value().header().member_id(), id);
  }
  load.stop();
  Client witness = client_of(0);
  EXPECT_EQ(load.violations(witness), "");
}

TEST_F(EmptyMembers, WithTwoVolumesLostNothingIsServedUntilTheOperatorHasChosen) {
  ASSERT_NO_FATAL_FAILURE(found_three());
  lose_volume(1);
  lose_volume(2);
  // The flag reaches the empty members too, and must do nothing there.
  for (const std::size_t i : {1U, 2U}) start(i, 3, "auto", {"--force-new-cluster"});
  for (const std::size_t i : {1U, 2U}) ASSERT_TRUE(waits(i, "--force-new-cluster"));
  EXPECT_FALSE(client_of(0).put("a", "1", {.timeout = 1s}));
  cluster_.kill(0);
  for (const std::size_t i : {1U, 2U}) ASSERT_TRUE(waits(i, "no answer from m0;"));
  start(0, 3, "auto", {"--force-new-cluster"});
  ASSERT_NO_FATAL_FAILURE(add(1));
  ASSERT_NO_FATAL_FAILURE(add(2));
  cluster_.kill(0);
  EXPECT_TRUE(has_the_data(1));
}

TEST_F(EmptyMembers, OneGrowsToThreeAndAMemberThatJoinedLosesItsVolume) {
  start(0, 1);
  ASSERT_TRUE(turns_ready(0));
  ASSERT_TRUE(client_of(0).put("kept", "yes"));
  start(1);
  start(2);
  ASSERT_NO_FATAL_FAILURE(add(1));
  ASSERT_NO_FATAL_FAILURE(add(2));
  for (const std::size_t i : {2U, 0U}) {
    lose_volume(i);
    start(i);
    ASSERT_TRUE(has_the_data(i));
  }
}

TEST_F(EmptyMembers, ALearnerJoinsAndARemovedMemberWaits) {
  ASSERT_NO_FATAL_FAILURE(found_three());
  start(3, 5);
  ASSERT_TRUE(waits(3, "does not list this member"));
  ASSERT_TRUE(wait_until([&] { return cluster_.enter(3, /*learner=*/true).has_value(); }));
  ASSERT_TRUE(holds(wait_until([&] { return cluster_.says(3, "votes again"); })));
  ASSERT_TRUE(wait_until([&] { return cluster_.promote(3).has_value(); }));
  ASSERT_TRUE(has_the_data(3));
  const std::uint64_t id = cluster_.status(2).value().header().member_id();
  lose_volume(2);
  ASSERT_TRUE(wait_until([&] { return cluster_.remove(id).has_value(); }));
  start(2, 5);
  EXPECT_TRUE(waits(2, "does not list this member"));
}

TEST_F(EmptyMembers, UnderNewTheyFoundNoSecondClusterBesideOneWithData) {
  start(0, 1, "new");
  ASSERT_TRUE(turns_ready(0));
  for (const std::size_t i : {1U, 2U}) start(i, 3, "new");
  for (const std::size_t i : {1U, 2U}) EXPECT_TRUE(waits(i, "m0 has the data of another cluster"));
  cluster_.kill(0);
  for (const std::size_t i : {1U, 2U}) {
    EXPECT_TRUE(holds(wait_until([&] { return cluster_.says(i, "m0 gives no answer at"); })));
    EXPECT_TRUE(waits(i, "m0 has the data of another cluster"));
  }
}

// An operator who is told to restore a snapshot may well do so under the waiting process.
TEST_F(EmptyMembers, AMemberKeepsOffDataThatAppearWhileItWaits) {
  ASSERT_NO_FATAL_FAILURE(found_three());
  for (const std::size_t i : {1U, 2U}) cluster_.kill(i);
  const std::filesystem::path aside = cluster_.data_dir(2).string() + ".aside";
  std::filesystem::rename(cluster_.data_dir(2), aside);
  start(2);
  ASSERT_TRUE(waits(2, "no answer from m1"));
  std::filesystem::rename(aside, cluster_.data_dir(2));
  start(1);
  ASSERT_TRUE(holds(wait_until([&] { return cluster_.ended(2).has_value(); })));
  EXPECT_TRUE(holds(cluster_.says(2, "was filled while this member waited")));
  start(2);
  EXPECT_TRUE(has_the_data(2));
}

// Broken wires stand for two members whose new addresses DNS does not give out yet.
TEST_F(EmptyMembers, ARestartedMemberIsReadyOnceItReachesAllThatRun) {
  ASSERT_NO_FATAL_FAILURE(found_three());
  ASSERT_TRUE(cluster_.make_leader(0));
  cluster_.kill(1);
  network_.set(1, 2, PeerNetwork::Wire::broken);
  network_.set(2, 1, PeerNetwork::Wire::broken);
  start(1);
  ASSERT_TRUE(holds(wait_until(
      [&] { return page(1, "/readyz").body.find("no connection with m2") != std::string::npos; })));
  EXPECT_EQ(page(1, "/readyz?exclude=cluster_joined").status, 200);
  EXPECT_EQ(page(2, "/readyz").status, 200);
  network_.heal();
  ASSERT_TRUE(turns_ready(1));

  cluster_.kill(2);
  EXPECT_EQ(page(1, "/readyz/cluster_joined").status, 200);
  cluster_.kill(1);
  start(1);
  EXPECT_TRUE(turns_ready(1));
}

TEST(EmptyMembersWithTls, FoundAndRecover) {
  ConclaveCluster cluster(3, {50, 500}, nullptr, ConclaveCluster::Start::later);
  const auto url_of = [&](std::size_t index) {
    return "https" + cluster.peer_url(index).substr(4);
  };
  const auto start = [&](std::size_t index) {
    cluster.add_flags(
        {"--initial-cluster-state=auto", "--peer-auto-tls", "--listen-peer-urls=" + url_of(index),
         "--initial-advertise-peer-urls=" + url_of(index),
         "--initial-cluster=m0=" + url_of(0) + ",m1=" + url_of(1) + ",m2=" + url_of(2)});
    cluster.start(index);
  };
  for (std::size_t i = 0; i < cluster.size(); ++i) start(i);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  ASSERT_EQ(write_many(cluster.endpoints(), 10), 10);
  cluster.kill(1);
  cluster.wipe(1);
  start(1);
  EXPECT_TRUE(wait_until([&] { return cluster.says(1, "votes again"); })) << cluster.log(1);
  EXPECT_TRUE(cluster.wait_until_equal());
}

}  // namespace
}  // namespace conclave::test
