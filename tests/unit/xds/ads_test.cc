#include "conclave/xds/ads.h"

#include <gtest/gtest.h>

#include "conclave/xds/clusters.h"
#include "conclave/xds/envoy.pb.h"
#include "conclave/xds/unfinished_requests.h"

namespace conclave::xds {
namespace {

using namespace std::chrono_literals;

struct Request {
  std::string type_url{};
  std::vector<std::string> names{};
  std::string version{};
  std::string nonce{};
  std::optional<std::string> rejection{};
  std::string user_agent{};
};

std::string encode(const Request& request) {
  wire::DiscoveryRequest message;
  message.set_type_url(request.type_url);
  for (const std::string& name : request.names) message.add_resource_names(name);
  message.set_version_info(request.version);
  message.set_response_nonce(request.nonce);
  if (request.rejection) message.mutable_error_detail()->set_message(*request.rejection);
  message.mutable_node()->set_user_agent_name(request.user_agent);
  return message.SerializeAsString();
}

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
  EXPECT_EQ(ads_.take_warnings().at(0), "the client at peer has rejected its assignments: a b");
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

TEST_F(AdsTest, ABridgeThatIsCutOffServesANewProxyAndSendsItOn) {
  ads_.set_cut_off(true);
  ask({.names = {"web"}});
  EXPECT_TRUE(responds());
  ads_.on_written(1);
  ads_.on_timer(now_ + 1s);
  EXPECT_TRUE(ads_.take_ended().empty());
  ads_.on_timer(now_ + 2s);
  EXPECT_EQ(ads_.take_ended().at(0).second.code, Errc::unavailable);
  EXPECT_TRUE(ads_.take_warnings().empty());
}

TEST_F(AdsTest, ABridgeThatIsCutOffLeavesAProxyWhatItHas) {
  ads_.set_cut_off(true);
  ask({.names = {"web"}, .version = "other"});
  wire::DiscoveryResponse response;
  ASSERT_TRUE(response.ParseFromString(ads_.take_response(now_, 1).value()));
  EXPECT_EQ(response.resources_size(), 0);
  EXPECT_EQ(response.version_info(), "other");
  ads_.on_written(1);
  EXPECT_FALSE(responds());
  ads_.set_cut_off(false);
  ASSERT_TRUE(response.ParseFromString(ads_.take_response(now_, 1).value()));
  EXPECT_EQ(response.resources_size(), 1);
}

TEST_F(AdsTest, ABridgeThatIsCutOffKeepsGrpcClients) {
  ads_.set_cut_off(true);
  ask({.names = {"web"}, .version = "other", .user_agent = "gRPC Go"});
  EXPECT_TRUE(responds());
  ads_.on_written(1);
  ads_.on_timer(now_ + 1min);
  EXPECT_TRUE(ads_.take_ended().empty());
}

std::shared_ptr<const DirectoryView> view_of(const std::vector<Instance>& instances) {
  std::map<std::string, std::vector<InstancePointer>> by_service;
  for (const Instance& instance : instances) {
    by_service[instance.service].push_back(
        std::make_shared<const KnownInstance>(KnownInstance{.instance = instance}));
  }
  DirectoryView::Services services;
  for (auto& [name, known] : by_service) {
    services.emplace(name, std::make_shared<const ServiceView>(std::move(known)));
  }
  return std::make_shared<const DirectoryView>(DirectoryView(1, std::move(services), {}));
}

Instance web_at(int port, InstanceStatus status = InstanceStatus::up) {
  const std::string text = std::to_string(port);
  return {.service = "web", .id = text, .address = "10.0.0.1:" + text, .status = status};
}

template <class Resource>
Resource first_resource(const std::string& bytes) {
  wire::DiscoveryResponse response;
  Resource resource;
  EXPECT_TRUE(response.ParseFromString(bytes) && response.resources_size() > 0 &&
              resource.ParseFromString(response.resources(0).value()));
  return resource;
}

// All responses that are due, such as "2 1:unhealthy@1 | 2 |": ports, with priorities above 0.
std::string assignments_sent(Ads& ads, StreamId id) {
  std::string text;
  while (const auto response = ads.take_response({}, id)) {
    ads.on_written(id);
    const auto assignment = first_resource<wire::ClusterLoadAssignment>(*response);
    for (const auto& locality : assignment.endpoints()) {
      for (const auto& one : locality.lb_endpoints()) {
        text += std::to_string(one.endpoint().address().socket_address().port_value());
        text += one.health_status() == 2 ? ":unhealthy" : "";
        text += one.metadata().empty() ? "" : ":metadata";
        text += locality.priority() > 0 ? "@" + std::to_string(locality.priority()) + " " : " ";
      }
    }
    text += assignment.has_policy() ? "drop | " : "| ";
  }
  return text;
}

TEST_F(AdsTest, EnvoyLearnsThatAnEndpointIsUnhealthyBeforeItIsLeftOut) {
  ads_.show(view_of({web_at(1), web_at(2), web_at(3), web_at(4, InstanceStatus::down)}));
  ask({.names = {"web"}, .user_agent = "envoy"});
  EXPECT_EQ(assignments_sent(ads_, 1), "3 2 1 | ");
  // A slow client skips the state in between.
  ads_.show(view_of({web_at(1, InstanceStatus::draining), web_at(2), web_at(3)}));
  ads_.show(view_of({web_at(3)}));
  EXPECT_EQ(assignments_sent(ads_, 1), "3 2:unhealthy@1 1:unhealthy@1 | 3 | ");
  ads_.show(view_of({web_at(3, InstanceStatus::down)}));
  EXPECT_EQ(assignments_sent(ads_, 1), "3:unhealthy drop | | ");
}

TEST_F(AdsTest, AnEnvoyThatReconnectsLearnsWhatHasLeftMeanwhile) {
  ads_.show(view_of({web_at(1), web_at(2, InstanceStatus::down)}));
  ask({.names = {"web"}, .version = "1-ab", .user_agent = "envoy"});
  EXPECT_EQ(assignments_sent(ads_, 1), "1 2:unhealthy@1 | 1 | ");
}

TEST_F(AdsTest, GrpcClientsGetNeitherMetadataNorEndpointsThatLeave) {
  Instance canary = web_at(1);
  canary.tags = {"canary"};
  ads_.show(view_of({canary, web_at(2)}));
  ask({.names = {"web"}, .user_agent = "gRPC Go"});
  EXPECT_EQ(assignments_sent(ads_, 1), "2 1 | ");
  ads_.show(view_of({canary}));
  EXPECT_EQ(assignments_sent(ads_, 1), "1 | ");
  ads_.open(now_, 2, "envoy");
  ads_.on_request(2, encode({.type_url = std::string(url_of(Type::assignment)), .names = {"web"}}));
  EXPECT_EQ(assignments_sent(ads_, 2), "1:metadata | ");
}

TEST_F(AdsTest, OnlyOurOwnClustersAreKeptInTheirZone) {
  Instance near = web_at(1);
  near.zone = "near";
  ads_.show(view_of({near, web_at(2)}));
  const auto subscribe = [this](StreamId id, Type type) {
    wire::DiscoveryRequest request;
    request.set_type_url(std::string(url_of(type)));
    request.mutable_node()->mutable_locality()->set_zone("near");
    if (type == Type::assignment) request.add_resource_names("web");
    ads_.on_request(id, request.SerializeAsString());
    std::string response = ads_.take_response(now_, id).value_or("");
    ads_.on_written(id);
    return response;
  };
  ads_.open(now_, 2, "envoy");
  subscribe(2, Type::cluster);
  for (const StreamId id : {1U, 2U}) {
    const auto sent = first_resource<wire::ClusterLoadAssignment>(subscribe(id, Type::assignment));
    EXPECT_EQ(sent.policy().has_overprovisioning_factor(), id == 2);
  }
}

class AdsWithoutRoomTest : public ::testing::Test {
 protected:
  AdsWithoutRoomTest() {
    std::vector<Instance> instances(1000);
    for (int i = 0; Instance & instance : instances) instance = web_at(1000 + i++);
    ads_.show(view_of(instances));
    for (const StreamId id : {1U, 2U, 3U, 4U}) {
      ads_.open(now_, id, "peer");
      ads_.on_request(id, encode({.type_url = std::string(url_of(Type::assignment)),
                                  .names = {id < 4 ? "web" : "small"}}));
    }
  }
  std::vector<StreamId> served() {
    std::vector<StreamId> ids;
    for (auto due = ads_.take_due(); !due.empty(); due = ads_.take_due()) {
      for (const StreamId id : due) {
        if (ads_.take_response(now_, id)) ids.push_back(id);
      }
    }
    return ids;
  }

  Instant now_{1h};
  Ads ads_{now_, view_of({}), {.unread_bytes = 10'000}};
};

TEST_F(AdsWithoutRoomTest, LargeResponsesTakeTurnsAndNobodyIsEnded) {
  EXPECT_EQ(served(), (std::vector<StreamId>{1, 4}));
  ads_.on_written(1);
  EXPECT_EQ(served(), std::vector<StreamId>{2});
  ads_.close(2);
  EXPECT_EQ(served(), std::vector<StreamId>{3});
  EXPECT_EQ(ads_.counts().ended, 0U);
}

TEST_F(AdsWithoutRoomTest, OnlyAClientThatBlocksTheOthersIsEndedEarly) {
  served();
  ads_.on_timer(now_ += 10s);
  const auto ended = ads_.take_ended();
  ASSERT_EQ(ended.size(), 1U);
  EXPECT_EQ(ended.at(0).first, 1U);
  EXPECT_EQ(served(), std::vector<StreamId>{2});
}

TEST(EnvoyTest, MostInstancesChooseTheProtocol) {
  Clusters clusters;
  Instance grpc = web_at(1);
  grpc.metadata["protocol"] = "gRPC";
  const auto is_http2 = [&clusters](const std::vector<Instance>& instances) {
    clusters.show("web", *view_of(instances)->service("web"));
    const auto cluster = first_resource<wire::Cluster>(clusters.all().bytes);
    EXPECT_GE(cluster.circuit_breakers().thresholds(0).max_retries().value(), 1024U);
    wire::HttpProtocolOptions options;
    EXPECT_TRUE(
        options.ParseFromString(cluster.typed_extension_protocol_options(0).value().value()));
    return options.explicit_http_config().has_http2_protocol_options();
  };
  EXPECT_TRUE(is_http2({grpc, web_at(2, InstanceStatus::down)}));
  EXPECT_TRUE(clusters.take_warnings().empty());
  EXPECT_FALSE(is_http2({grpc, web_at(2)}));
  EXPECT_EQ(clusters.take_warnings().size(), 1U);
}

TEST(EnvoyTest, AHostLeadsToOneServiceOrNeedsTheExactName) {
  Clusters clusters;
  for (const char* name : {"shop/Cart", "Mail", "web", "Web", "Conclave-xds", "*"}) {
    clusters.show(name, *view_of({web_at(1)})->service("web"));
  }
  const auto routes = first_resource<wire::RouteConfiguration>(clusters.host_routes().bytes);
  std::string text;
  for (const auto& host : routes.virtual_hosts()) {
    text += host.domains(0) + ">";
    for (const auto& route : host.routes()) text += route.route().cluster();
    text += " ";
  }
  EXPECT_EQ(text, "conclave-xds> ->* mail>Mail shop-cart>shop/Cart *> ");
}

TEST(EnvoyTest, ARetryAvoidsTheInstancesAndTheZoneThatHaveFailed) {
  const std::string routes = encode_host_routes({});
  EXPECT_NE(routes.find("PreviousHostsPredicate"), routes.npos);
  EXPECT_NE(routes.find("PreviousPrioritiesConfig"), routes.npos);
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
    EXPECT_EQ(requests_.check(now_ += 1s), Ids());
    received_["1"] += 100;
    requests_.on_request("1", 9000);
  }
}

TEST_F(UnfinishedRequestsTest, SmallRequestsDoNotHideALargeOneOnTheSameConnection) {
  requests_.open(now_, "1", 4);
  for (const Ids& ended : {Ids(), Ids{1, 4}, Ids()}) {
    received_["1"] += 6000;
    requests_.on_request("1", 10);
    EXPECT_EQ(requests_.check(now_), ended);
  }
}

TEST_F(UnfinishedRequestsTest, BeyondTheLimitForAllTheLargestIsEnded) {
  received_ = {{"1", 5000}, {"2", 7000}, {"3", 6000}};
  EXPECT_EQ(requests_.check(now_), Ids{2});
  requests_.close("3", 3);
  received_["2"] += 9000;
  EXPECT_EQ(requests_.check(now_), Ids());
}

}  // namespace
}  // namespace conclave::xds
