#include "conclave/xds/ads.h"

#include <gtest/gtest.h>

#include "conclave/xds/bootstrap.h"
#include "conclave/xds/envoy.pb.h"
#include "conclave/xds/unfinished_requests.h"

namespace conclave::xds {
namespace {

using namespace std::chrono_literals;

class AdsTest : public ::testing::Test {
 protected:
  AdsTest() { ads_.open(now_, 1, "peer"); }
  void ask(Request request) {
    request.type_url = url_of(Type::assignment);
    ads_.on_request(1, encode(request));
  }
  bool responds() { return ads_.take_response(now_, 1).has_value(); }

  Instant now_{1h};
  Ads ads_{now_, std::make_shared<const DirectoryView>(DirectoryView(1, {}, {})), {.names = 2}};
};

TEST_F(AdsTest, ARejectionIsNotedAndNotAnswered) {
  ask({.names = {"web"}});
  EXPECT_TRUE(responds());
  ads_.on_written(1);
  ask({.names = {"web"}, .nonce = "1", .rejection = "a\nb"});
  EXPECT_FALSE(responds());
  EXPECT_EQ(ads_.take_notes().at(0), "the client at peer has rejected its assignments: a b");
}

TEST_F(AdsTest, ARequestWithAnOldNonceIsAnsweredInTheEnd) {
  ask({.names = {"web"}});
  EXPECT_TRUE(responds());
  ads_.on_written(1);
  ask({.names = {"db"}, .nonce = "0"});
  ads_.on_timer(now_ + 1s);
  EXPECT_FALSE(responds());
  ads_.on_timer(now_ + 2s);
  EXPECT_TRUE(responds());
}

TEST_F(AdsTest, AClientThatNeverReadsIsEnded) {
  ask({.names = {"web"}});
  EXPECT_TRUE(responds());
  ads_.on_timer(now_ + 31s);
  EXPECT_EQ(ads_.take_ended().at(0).second.code, Errc::timed_out);
}

TEST_F(AdsTest, ARequestPastTheLimitsIsEnded) {
  ask({.names = {"a", "b", "c"}});
  EXPECT_EQ(ads_.take_ended().at(0).second.code, Errc::resource_exhausted);
}

TEST_F(AdsTest, AStartBesideAWipedStoreEmptiesNobodyAtOnce) {
  ask({.names = {"web"}, .version = "1-ab"});
  EXPECT_FALSE(responds());
  ads_.on_timer(now_ + 10s);
  EXPECT_TRUE(responds());
}

TEST(EnvoyTest, ManyRequestsMayBeRetriedAtOnce) {
  wire::DiscoveryResponse response;
  ASSERT_TRUE(response.ParseFromString(encode_resource(Type::cluster, "web")));
  wire::Cluster cluster;
  ASSERT_TRUE(cluster.ParseFromString(response.resources(0).value()));
  ASSERT_EQ(cluster.circuit_breakers().thresholds_size(), 1);
  EXPECT_GE(cluster.circuit_breakers().thresholds(0).max_retries().value(), 1024U);
}

TEST(EnvoyTest, ARetryAvoidsTheInstancesAndTheZoneThatHaveFailed) {
  const std::string file = envoy_bootstrap({.bridge = {"127.0.0.1", 18'000}});
  EXPECT_NE(file.find("PreviousHostsPredicate"), file.npos);
  EXPECT_NE(file.find("PreviousPrioritiesConfig"), file.npos);
}

class UnfinishedRequestsTest : public ::testing::Test {
 protected:
  using Ids = std::vector<StreamId>;
  UnfinishedRequestsTest() {
    for (const StreamId id : {1U, 2U, 3U}) requests_.open(now_, std::to_string(id), id);
  }

  Instant now_{1h};
  std::map<std::string, std::uint64_t> received_;
  UnfinishedRequests requests_{{.connection_bytes = 9500, .stream_bytes = 500, .all_bytes = 15'000},
                               [this](const std::string& peer) { return received_[peer]; }};
};

TEST_F(UnfinishedRequestsTest, RequestsAndPingsNeverAddUp) {
  for (int i = 0; i < 1000; ++i) {
    received_["1"] += 9000;
    received_["2"] += 80;
    EXPECT_EQ(requests_.look(now_ += 1s), Ids());
    received_["1"] += 100;
    requests_.on_request("1", 9000);
  }
}

TEST_F(UnfinishedRequestsTest, SmallRequestsDoNotHideALargeOneOnTheSameConnection) {
  requests_.open(now_, "1", 4);
  for (const Ids& ended : {Ids(), Ids{1, 4}, Ids()}) {
    received_["1"] += 6000;
    requests_.on_request("1", 10);
    EXPECT_EQ(requests_.look(now_), ended);
  }
}

TEST_F(UnfinishedRequestsTest, BeyondTheLimitForAllTheLargestIsEnded) {
  received_ = {{"1", 5000}, {"2", 7000}, {"3", 6000}};
  EXPECT_EQ(requests_.look(now_), Ids{2});
  requests_.close("3", 3);
  received_["2"] += 9000;
  EXPECT_EQ(requests_.look(now_), Ids());
}

}  // namespace
}  // namespace conclave::xds
