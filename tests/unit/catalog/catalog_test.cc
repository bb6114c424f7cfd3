#include "conclave/catalog/catalog.h"

#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/base/random.h"
#include "conclave/base/text/display.h"

namespace conclave::catalog {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

Result<Query, http::Response> read(const std::string& target) {
  http::Request request{.method = "GET"};
  EXPECT_TRUE(http::read_target(target, request));
  return read_query(request, "dc1");
}

std::shared_ptr<const DirectoryView> view_of(std::int64_t revision,
                                             const std::vector<Instance>& instances) {
  std::map<std::string, std::vector<InstancePointer>> by_service;
  for (const Instance& each : instances) {
    by_service[each.service].push_back(
        std::make_shared<const KnownInstance>(KnownInstance{each, {}, revision}));
  }
  DirectoryView::Services services;
  for (const auto& [name, all] : by_service) services[name] = std::make_shared<ServiceView>(all);
  return std::make_shared<const DirectoryView>(revision, services, std::vector<std::string>());
}

Instance instance_of(const std::string& service, const std::string& id,
                     std::vector<std::string> tags = {}) {
  return {.service = service, .id = id, .address = "10.0.0.1:80", .tags = std::move(tags)};
}

std::string text_at(Catalog& catalog, const std::string& target) {
  return joined(catalog.answer(*read(target)).body->pieces(), "");
}

// The query of a client that has just got the answer.
Query following(const Catalog& catalog, const std::string& target) {
  Query query = *read(target);
  query.index = catalog.index_of(query);
  return query;
}

TEST(CatalogQuery, ReadsTimesAsGoWritesThem) {
  const std::pair<const char*, Duration> cases[] = {{"120000ms", 2min}, {"1m30.5s", 90'500ms},
                                                    {"7", 7s},          {"0s", 5min},
                                                    {"", 5min},         {"99999999999999h", 10min}};
  for (const auto& [text, wait] : cases) {
    EXPECT_EQ(read(std::string("/v1/catalog/services?wait=") + text)->wait, wait) << text;
  }
}

TEST(CatalogQuery, RefusesWhatItCannotHonour) {
  for (const std::string wrong :
       {"wait=-1s", "wait=s", "wait=1d", "wait=1..2s", "index=-1", "index=99999999999999999999",
        "passing=maybe", "dc=other", "filter=a==b", "node-meta=rack:1", "ns=team", "peer=east"}) {
    EXPECT_EQ(read("/v1/health/service/web?" + wrong).error().status, 400) << wrong;
  }
  EXPECT_TRUE(
      read("/v1/health/service/web?dc=dc1&stale&consistent&filter=&ns=default&near=_agent"));
  EXPECT_EQ(read("/v1/health/service/").error().status, 400);
  EXPECT_EQ(read("/v1/health/connect/web").error().status, 501);
  EXPECT_EQ(read("/").error().status, 404);
}

TEST(Catalog, OnlyWhatChangesGetsANewIndex) {
  Catalog catalog({});
  std::vector<Instance> all = {instance_of("api", "a"), instance_of("web", "a")};
  catalog.show(view_of(5, all));
  const Query api = following(catalog, "/v1/health/service/api");
  const Query web = following(catalog, "/v1/health/service/web");
  const Query names = following(catalog, "/v1/catalog/services");
  const Query checks = following(catalog, "/v1/health/state/any");
  const std::string checks_before = text_at(catalog, "/v1/health/state/any");
  EXPECT_TRUE(catalog.show(view_of(6, all)).empty());
  EXPECT_TRUE(catalog.is_current(checks) && catalog.is_current(names));
  all[1].address = "10.0.0.1:81";
  EXPECT_THAT(catalog.show(view_of(7, all)), testing::ElementsAre("web"));
  EXPECT_TRUE(catalog.is_current(api));
  EXPECT_FALSE(catalog.is_current(web) || catalog.is_current(checks) || catalog.is_current(names));
  EXPECT_NE(text_at(catalog, "/v1/health/state/any"), checks_before);
  EXPECT_FALSE(catalog.is_current(*read("/v1/health/service/api?index=1000")));
}

TEST(Catalog, BridgesUnderstandEachOtherButARestartMakesClientsRead) {
  const std::vector<Instance> all = {instance_of("web", "a")};
  Catalog first({});
  first.show(view_of(5, {}));
  first.show(view_of(6, all));
  Catalog second({});
  second.show(view_of(6, {}));  // without what the first one shows as missing
  EXPECT_FALSE(second.is_current(following(first, "/v1/health/service/web")));
  EXPECT_TRUE(first.is_current(following(second, "/v1/health/service/web"))) << "or it spins";
  first.show(view_of(9, all));
  Catalog third({});
  third.show(view_of(8, all));
  EXPECT_TRUE(first.is_current(following(third, "/v1/health/service/web")));
}

// Revisions also stand still, as when missing instances expire, and fall, as after a restore.
TEST(Catalog, NoClientEverWaitsWithAnOutdatedAnswer) {
  const std::vector<std::string> targets = {
      "/v1/health/service/s0?passing", "/v1/catalog/service/s1?tag=t",
      "/v1/catalog/services",          "/v1/catalog/services?node-meta=zone:z",
      "/v1/health/state/critical",     "/http_sd"};
  Random random(1);
  Catalog catalog({});
  std::map<std::pair<std::string, std::string>, Instance> instances;
  std::map<std::string, std::pair<Query, std::string>> known;
  for (int step = 0; step < 1000; ++step) {
    Instance one =
        instance_of("s" + std::to_string(random.below(2)), std::to_string(random.below(2)));
    if (random.below(2) == 0) one.tags = {"t"};
    if (random.below(2) == 0) one.zone = "z";
    if (random.below(2) == 0) one.status = InstanceStatus::draining;
    instances[{one.service, one.id}] = one;
    if (random.below(2) == 0) instances.erase({one.service, one.id});
    std::vector<Instance> all;
    all.reserve(instances.size());
    for (const auto& [key, each] : instances) all.push_back(each);
    catalog.show(view_of(static_cast<std::int64_t>(random.below(4)) + step % 100, all));
    for (const std::string& target : targets) {
      auto& [query, text] = known[target];
      if (step > 0 && catalog.is_current(query)) {
        ASSERT_EQ(text_at(catalog, target), text) << target << " at step " << step;
        continue;
      }
      ASSERT_GT(following(catalog, target).index, query.index);
      query = following(catalog, target);
      text = text_at(catalog, target);
    }
  }
}

TEST(Catalog, AnswersShareTheirBytesAndOutliveTheirView) {
  Catalog catalog({});
  catalog.show(view_of(1, {instance_of("web", "a", {"x"}), instance_of("web", "b", {"y", "x"})}));
  const auto body = catalog.answer(*read("/v1/health/service/web")).body;
  EXPECT_EQ(catalog.answer(*read("/v1/health/service/web?stale")).body, body);
  EXPECT_EQ(text_at(catalog, "/v1/catalog/services"), R"({"web":["x","y"]})");
  const std::string text = joined(body->pieces(), "");
  catalog.show(view_of(2, {}));
  EXPECT_EQ(joined(body->pieces(), ""), text);
  EXPECT_EQ(text_at(catalog, "/v1/health/service/web"), "[]");
  EXPECT_EQ(text_at(catalog, "/v1/catalog/services"), "{}");
}

TEST(Catalog, GivesTraefikAWeightForEachOfItsServices) {
  const auto entry = [](const std::vector<std::string>& tags, bool is_asked_for = true) {
    return instance_entry(Route::checks, {instance_of("_my shop.", "a", tags)}, 1,
                          {.traefik_weights = is_asked_for});
  };
  const std::string services = "traefik.http.services.";
  EXPECT_THAT(entry({}), HasSubstr(services + "my-shop.loadbalancer.server.weight=100"));
  EXPECT_THAT(
      entry({services + "Own.loadBalancer.passHostHeader=false"}),
      AllOf(HasSubstr(services + "Own.loadbalancer.server.weight=100"), Not(HasSubstr("my-shop"))));
  EXPECT_THAT(entry({services + "own.loadBalancer.server.weight=3"}), Not(HasSubstr("=100")));
  EXPECT_THAT(entry({"traefik.tcp.routers.db.rule=HostSNI(`*`)"}), Not(HasSubstr("weight")));
  EXPECT_THAT(entry({}, /*is_asked_for=*/false), Not(HasSubstr("weight")));
  EXPECT_THAT(entry({"traefik.consulCatalog.canary=true"}), Not(HasSubstr("weight")));
}

TEST(Catalog, AnAddressThatIsNoUrlNeverPasses) {
  Catalog catalog({});
  catalog.show(view_of(1, {{.service = "web", .id = "a", .address = "%H:80"}}));
  EXPECT_EQ(text_at(catalog, "/v1/health/service/web?passing"), "[]");
  EXPECT_THAT(text_at(catalog, "/v1/health/service/web"),
              AllOf(HasSubstr("critical"), HasSubstr("no valid host name")));
}

}  // namespace
}  // namespace conclave::catalog
