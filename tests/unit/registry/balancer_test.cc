#include "conclave/registry/balancer.h"

#include <algorithm>
#include <atomic>
#include <barrier>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace conclave {
namespace {

std::shared_ptr<const ServiceView> service(const std::vector<Instance>& instances) {
  std::vector<InstancePointer> known;
  for (const Instance& instance : instances) {
    known.push_back(std::make_shared<const KnownInstance>(KnownInstance{.instance = instance}));
  }
  return std::make_shared<const ServiceView>(std::move(known));
}

std::shared_ptr<const ServiceView> three() {
  return service(
      {{.id = "a", .weight = 100}, {.id = "b", .weight = 100}, {.id = "c", .weight = 200}});
}

// How often each was picked in 4,000 requests that end at once.
std::map<std::string, int> shares(Balancer& balancer,
                                  const std::shared_ptr<const ServiceView>& view) {
  std::map<std::string, int> picked;
  for (int i = 0; i < 4000; ++i) ++picked[balancer.pick(view, std::to_string(i))->id];
  return picked;
}

TEST(Balancer, ARingThatFollowsChangesEqualsANewOne) {
  for (const std::string zone : {"", "z0"}) {
    const BalancerOptions options{.policy = BalancePolicy::consistent_hash, .zone = zone};
    Balancer lasting(options);
    Random random(7);
    std::map<std::string, Instance> by_id;
    for (int change = 0; change < 200; ++change) {
      const std::string id = std::to_string(random.below(12));
      by_id[id] = {.id = id, .weight = 50 * static_cast<std::int64_t>(random.below(4))};
      by_id[id].zone = "z" + std::to_string(random.below(2));
      if (random.below(4) == 0) by_id.erase(id);
      std::vector<Instance> instances;
      for (const auto& [name, instance] : by_id) instances.push_back(instance);
      const auto view = service(instances);
      Balancer fresh(options);
      for (int key = 0; key < 50; ++key) {
        const std::vector<InstancePointer> tried{
            view->available().begin(),
            view->available().begin() + (key % 2 == 0 ? 0 : std::ssize(view->available()) / 2)};
        const auto chosen = [&](Balancer& by) {
          const Pick pick = by.pick(view, std::to_string(key), tried);
          return pick ? pick->id : "";
        };
        ASSERT_EQ(chosen(lasting), chosen(fresh)) << change;
      }
    }
  }
}

TEST(Balancer, RoundRobinTakesTurns) {
  Balancer balancer({.policy = BalancePolicy::round_robin});
  const auto picked = shares(balancer, service({{.id = "a"}, {.id = "b", .weight = 5}}));
  EXPECT_EQ(picked.at("a"), 2000);
  EXPECT_EQ(picked.at("b"), 2000);
}

TEST(Balancer, ServicesAndSelectionsThatAlternateStarveNobody) {
  for (const std::string second : {"auth", "web"}) {
    Balancer balancer({.policy = BalancePolicy::round_robin, .seed = 7});
    const auto one = service({{.service = "web", .id = "a"}, {.service = "web", .id = "b"}});
    const auto other = service({{.service = second, .id = "c"}, {.service = second, .id = "d"}});
    std::map<std::string, int> picked;
    for (int i = 0; i < 2000; ++i) ++picked[balancer.pick(i % 2 == 0 ? one : other)->id];
    for (const char* id : {"a", "b", "c", "d"})
      EXPECT_NEAR(picked[id], 500, second == "web" ? 80 : 0);
  }
}

TEST(Balancer, SharesFollowTheWeights) {
  for (const auto policy :
       {BalancePolicy::weighted, BalancePolicy::least_loaded, BalancePolicy::consistent_hash}) {
    Balancer balancer({.policy = policy, .seed = 7});
    const auto picked = shares(balancer, three());
    EXPECT_NEAR(picked.at("a"), 1000, 250) << static_cast<int>(policy);
    EXPECT_NEAR(picked.at("c"), 2000, 350) << static_cast<int>(policy);
  }
}

TEST(Balancer, LeastLoadedSparesTheSlow) {
  Balancer balancer({.policy = BalancePolicy::least_loaded, .seed = 7});
  const auto view = service({{.id = "fast"}, {.id = "slow"}});
  std::vector<Pick> slow;  // these requests do not end
  int fast = 0;
  for (int i = 0; i < 200; ++i) {
    Pick pick = balancer.pick(view);
    if (pick->id == "slow") {
      slow.push_back(std::move(pick));
    } else {
      ++fast;
    }
  }
  EXPECT_EQ(fast, 199);
}

// Places one request on the instance, which lasts as long as the result.
Pick occupy(Balancer& balancer, const std::shared_ptr<const ServiceView>& view,
            const std::string& id) {
  for (int i = 0;; ++i) {
    if (Pick pick = balancer.pick(view, std::to_string(i)); pick->id == id) return pick;
  }
}

std::shared_ptr<const ServiceView> web_at(const std::string& host, int second_weight = 100) {
  return service({{.service = "web", .id = "a", .address = host + ":1"},
                  {.service = "web", .id = "b", .address = host + ":2", .weight = second_weight}});
}

constexpr BalancePolicy kLeastLoaded = BalancePolicy::least_loaded;

TEST(Balancer, TheIdleOfTwoInstancesWinsInEveryBalancerOfTheProcess) {
  for (const int weight : {100, 25, 400}) {
    Balancer other({.policy = kLeastLoaded, .seed = 7});
    // The request outlasts its balancer and its view.
    Pick busy = [weight] {
      Balancer one({.policy = kLeastLoaded});
      return occupy(one, web_at("here", weight), "a");
    }();
    EXPECT_EQ(shares(other, web_at("here", weight))["b"], 4000) << weight;
    busy = Pick();
    EXPECT_NEAR(shares(other, web_at("here", weight))["b"], 4000.0 * weight / (100 + weight), 150);
  }
}

TEST(Balancer, ARetryComparesTwoInstancesThatItHasNotTried) {
  Balancer balancer({.policy = kLeastLoaded});
  const auto view = three();
  const Pick busy = occupy(balancer, view, "c");
  for (const auto& [tried, idle] : {std::pair("a", "b"), std::pair("b", "a")}) {
    const std::vector<InstancePointer> failed{view->find(tried)};
    for (int i = 0; i < 100; ++i) ASSERT_EQ(balancer.pick(view, {}, failed)->id, idle);
  }
}

TEST(Balancer, AnIdleCanaryKeepsASmallShare) {
  Balancer balancer({.policy = kLeastLoaded, .seed = 7});
  const auto view = web_at("here", 1);
  const Pick busy = occupy(balancer, view, "a");
  EXPECT_NEAR(shares(balancer, view)["b"], 40, 20);
}

TEST(Balancer, AHeavyInstanceThatHangsLosesToALightOne) {
  Balancer balancer({.policy = kLeastLoaded});
  const auto view = web_at("here", 20);
  std::vector<Pick> hanging(5);
  for (Pick& pick : hanging) pick = occupy(balancer, view, "a");
  EXPECT_EQ(shares(balancer, view)["b"], 4000);
}

TEST(Balancer, TheSameNamesAtOtherAddressesAreAnotherService) {
  Balancer staging({.policy = kLeastLoaded});
  const Pick busy = occupy(staging, web_at("staging"), "a");
  Balancer production({.policy = kLeastLoaded, .seed = 7});
  EXPECT_NEAR(shares(production, web_at("production"))["a"], 2000, 150);
  EXPECT_EQ(shares(production, web_at("staging"))["a"], 0) << "the instances have moved";
}

TEST(Balancer, OtherBalancersDoNotMoveAKey) {
  const auto view = web_at("here");
  Balancer hashing({.policy = BalancePolicy::consistent_hash});
  const auto before = shares(hashing, view);
  std::vector<Pick> under_way;
  for (const auto policy : {kLeastLoaded, BalancePolicy::consistent_hash}) {
    Balancer other({.policy = policy});
    const auto only_a = service({view->find("a")->instance});
    for (int i = 0; i < 50; ++i) under_way.push_back(other.pick(only_a));
  }
  EXPECT_EQ(shares(hashing, view), before);
}

TEST(Balancer, ThreadsShareTheirCountsWhileInstancesComeAndGo) {
  Balancer first({.policy = kLeastLoaded});
  const Pick busy = occupy(first, web_at("here"), "a");
  std::vector<std::jthread> threads;
  for (const char* name : {"one", "two", "three"}) {
    threads.emplace_back([name] {
      for (int i = 0; i < 300; ++i) {
        Balancer own({.policy = kLeastLoaded});
        EXPECT_TRUE(own.pick(web_at(name + std::to_string(i))));
        EXPECT_TRUE(own.pick(web_at("here")));
      }
    });
  }
  threads.clear();
  Balancer last({.policy = kLeastLoaded});
  EXPECT_EQ(shares(last, web_at("here"))["b"], 4000);
}

TEST(Balancer, ThreadsThatShareItShareTheirFailures) {
  using enum BalancePolicy;
  for (const BalancePolicy policy : {round_robin, weighted, least_loaded, consistent_hash}) {
    Balancer balancer({.policy = policy, .avoid_for = std::chrono::hours(1)});
    const auto view = three();
    // One thread may never get "b": least_loaded avoids it while a paused thread has picked it.
    std::atomic<int> picks_of_b = 0;
    std::barrier all_have_picked(16, [&]() noexcept {
      EXPECT_GT(picks_of_b, 0);
      balancer.report_failure(view->find("b")->instance);
    });
    std::vector<std::jthread> threads;
    for (int i = 0; i < 16; ++i) {
      threads.emplace_back([&] {
        picks_of_b += shares(balancer, view)["b"];
        all_have_picked.arrive_and_wait();
        for (const auto& next : {view, three()}) EXPECT_FALSE(shares(balancer, next).contains("b"));
      });
    }
  }
}

TEST(Balancer, ThreadsThatTakeTurnsKeepOneOrder) {
  Balancer balancer({.policy = BalancePolicy::round_robin});
  const auto view = three();
  std::map<std::string, int> picked;
  for (int i = 0; i < 30; ++i) std::jthread([&] { ++picked[balancer.pick(view)->id]; }).join();
  EXPECT_EQ(picked, (std::map<std::string, int>{{"a", 10}, {"b", 10}, {"c", 10}}));
}

TEST(Balancer, ACopyStartsWithTheFailuresAndIsIndependent) {
  const auto view = three();
  std::vector<Balancer> balancers(1);
  balancers.front().report_failure(view->find("a")->instance);
  balancers.push_back(balancers.front());
  EXPECT_FALSE(shares(balancers.back(), view).contains("a"));
  balancers.back().report_failure(view->find("b")->instance);
  EXPECT_TRUE(shares(balancers.front(), view).contains("b"));
  balancers.front() = Balancer();
  EXPECT_TRUE(shares(balancers.front(), view).contains("a"));
}

TEST(Balancer, AKeyStaysWhereItIs) {
  Balancer balancer({.policy = BalancePolicy::consistent_hash});
  Balancer other({.policy = BalancePolicy::consistent_hash});
  const auto all = service({{.id = "a"}, {.id = "b"}, {.id = "c"}, {.id = "d"}});
  const auto fewer = service({{.id = "a"}, {.id = "b"}, {.id = "c"}});
  int moved = 0;
  for (int i = 0; i < 1000; ++i) {
    const std::string key = "user-" + std::to_string(i);
    const std::string before = balancer.pick(all, key)->id;
    const std::string after = other.pick(fewer, key)->id;
    if (before == "d") continue;
    moved += before == after ? 0 : 1;
  }
  EXPECT_EQ(moved, 0);
}

TEST(Balancer, APopularKeyOverflowsToTheNext) {
  Balancer balancer({.policy = BalancePolicy::consistent_hash, .overload_percent = 25});
  const auto view = service({{.id = "a"}, {.id = "b"}, {.id = "c"}, {.id = "d"}});
  std::vector<Pick> under_way;
  std::map<std::string, int> picked;
  for (int i = 0; i < 100; ++i) {
    under_way.push_back(balancer.pick(view, "popular"));
    ++picked[under_way.back()->id];
  }
  for (const auto& [id, count] : picked) EXPECT_LE(count, 33) << id;  // 25 and a quarter, and one
}

TEST(Balancer, TheOwnZoneComesFirstWhileHalfOfItWorks) {
  const auto in_zone = [](std::string id, std::string zone, InstanceStatus status) {
    return Instance{.id = std::move(id), .status = status, .zone = std::move(zone)};
  };
  Balancer balancer({.zone = "x"});
  const auto up = InstanceStatus::up;
  const auto down = InstanceStatus::down;
  const auto near =
      service({in_zone("a", "x", up), in_zone("b", "x", down), in_zone("c", "y", up)});
  EXPECT_EQ(shares(balancer, near).size(), 1U);
  const auto weak = service({in_zone("a", "x", up), in_zone("b", "x", down),
                             in_zone("c", "x", down), in_zone("d", "y", up)});
  EXPECT_EQ(shares(balancer, weak).size(), 2U);
}

// The expected picks are those of release 0.5. least_loaded is left out, because the order of its
// two draws depends on the compiler.
TEST(Balancer, ASeedGivesThePicksOfEarlierReleases) {
  const auto picks = [](BalancePolicy policy, const std::string& zone) {
    Balancer balancer({.policy = policy, .zone = zone, .seed = 7});
    std::vector<Instance> instances{{.id = "a", .zone = "x"},
                                    {.id = "b", .zone = "y"},
                                    {.id = "c", .weight = 200, .zone = "x"},
                                    {.id = "d", .zone = "y"},
                                    {.id = "e", .zone = "y"}};
    std::string ids;
    // Each round toggles one instance. Zone y loses its majority, and then regains it.
    for (const std::size_t toggled : {0U, 0U, 1U, 4U, 2U, 1U}) {
      InstanceStatus& status = instances[toggled].status;
      status = status == InstanceStatus::up ? InstanceStatus::down : InstanceStatus::up;
      const auto view = service(instances);
      for (int i = 0; i < 5; ++i) ids += balancer.pick(view)->id;
    }
    return ids;
  };
  EXPECT_EQ(picks(BalancePolicy::round_robin, ""), "debcdbcdeaeacdedacdadadaddabda");
  EXPECT_EQ(picks(BalancePolicy::round_robin, "y"), "ebdebdebdedededdacdadadaddbdbd");
  EXPECT_EQ(picks(BalancePolicy::weighted, ""), "ceeeeacacdeccccaacccaadaaadddb");
  EXPECT_EQ(picks(BalancePolicy::weighted, "y"), "beeeebbdbdeededaaaccdaadabbddd");
}

TEST(Balancer, WhatWasTriedIsNotChosenAgain) {
  for (const auto policy : {BalancePolicy::round_robin, BalancePolicy::weighted,
                            BalancePolicy::least_loaded, BalancePolicy::consistent_hash}) {
    Balancer balancer({.policy = policy, .seed = 3});
    const auto view = three();
    for (int i = 0; i < 50; ++i) {
      std::vector<InstancePointer> tried;
      for (int attempt = 0; attempt < 3; ++attempt) {
        const Pick pick = balancer.pick(view, std::to_string(i), tried);
        EXPECT_EQ(std::count(tried.begin(), tried.end(), pick.known()), 0);
        tried.push_back(pick.known());
      }
      EXPECT_TRUE(balancer.pick(view, "", tried)) << "when all were tried, one gets another chance";
    }
  }
}

class BalancerFailureTest : public testing::TestWithParam<BalancePolicy> {
 protected:
  using View = std::shared_ptr<const ServiceView>;
  using Shares = std::map<std::string, int>;
  static constexpr Instant kStart{std::chrono::hours(1)};
  static constexpr Instant kEnd = kStart + std::chrono::seconds(10);

  static Balancer balancer_in(const std::string& zone) {
    return Balancer({.policy = GetParam(), .zone = zone, .seed = 7});
  }
  // The zone of each instance is the first letter of its id.
  static View in_zones(const std::vector<std::string>& ids) {
    std::vector<Instance> instances;
    instances.reserve(ids.size());
    for (const std::string& id : ids) instances.push_back({.id = id, .zone = id.substr(0, 1)});
    return service(instances);
  }
  // Counts the picks of 3,000 requests that have already tried the instances with `tried_ids`.
  static Shares picks(Balancer& balancer, const View& view,
                      const std::vector<std::string>& tried_ids = {}, Instant now = kStart) {
    std::vector<InstancePointer> tried;
    tried.reserve(tried_ids.size());
    for (const std::string& id : tried_ids) tried.push_back(view->find(id));
    Shares picked;
    for (int i = 0; i < 3000; ++i) {
      ++picked[balancer.pick_at(now, view, std::to_string(i), tried)->id];
    }
    return picked;
  }
  static std::string ids_of(const Shares& picked) {
    std::string ids;
    for (const auto& [id, count] : picked) ids += (ids.empty() ? "" : " ") + id;
    return ids;
  }
};
INSTANTIATE_TEST_SUITE_P(EachPolicy, BalancerFailureTest,
                         testing::Values(BalancePolicy::round_robin, BalancePolicy::weighted,
                                         BalancePolicy::least_loaded,
                                         BalancePolicy::consistent_hash));

TEST_P(BalancerFailureTest, ARetryLeavesTheZoneWhenLessThanHalfOfItIsLeft) {
  Balancer balancer = balancer_in("y");
  EXPECT_EQ(ids_of(picks(balancer, in_zones({"x1", "y1", "z1"}), {"y1"})), "x1 z1");
  const View view = in_zones({"x1", "y1", "y2", "y3", "z1"});
  EXPECT_EQ(ids_of(picks(balancer, view, {"y2"})), "y1 y3");
  EXPECT_EQ(ids_of(picks(balancer, view, {"y2", "y2", "x1"})), "y1 y3");
  EXPECT_EQ(ids_of(picks(balancer, view, {"y2", "y1"})), "x1 y3 z1");
  EXPECT_EQ(ids_of(picks(balancer, view, {"y2", "y1", "y3", "z1"})), "x1");
  EXPECT_EQ(ids_of(picks(balancer, view, {"y2", "y1", "y3", "z1", "x1"})), "y1 y2 y3");
}

TEST_P(BalancerFailureTest, TheOthersShareTheRequestsOfAFailedInstanceByWeight) {
  const View view = service({{.id = "a"},
                             {.id = "b"},
                             {.id = "canary", .weight = 1},
                             {.id = "d"},
                             {.id = "e", .weight = 200}});
  const bool is_even = GetParam() == BalancePolicy::round_robin;
  for (const bool is_reported : {false, true}) {
    Balancer balancer = balancer_in("");
    if (is_reported) balancer.report_failure(view->find("b")->instance, kStart);
    Shares picked = is_reported ? picks(balancer, view) : picks(balancer, view, {"b"});
    EXPECT_EQ(picked["b"], 0);
    EXPECT_NEAR(picked["canary"], is_even ? 750 : 7, 40);
    EXPECT_NEAR(picked["a"], 750, 200);
    EXPECT_NEAR(picked["e"], is_even ? 750 : 1500, 250);
  }
}

TEST_P(BalancerFailureTest, RetriesBetweenFirstAttemptsAreSpreadEvenly) {
  for (const std::string zone : {"", "x"}) {
    Balancer balancer = balancer_in(zone);
    const View view = in_zones({"x1", "y1", "z1"});
    Shares served;
    for (int i = 0; i < 3000; ++i) {
      const std::string key = std::to_string(i);
      const std::vector tried{balancer.pick(view, key).known()};
      const std::string& first = tried.front()->instance.id;
      ++served[first == "x1" ? balancer.pick(view, key, tried)->id : first];
    }
    EXPECT_EQ(ids_of(served), "y1 z1");
    EXPECT_NEAR(served["y1"], 1500, 250);
  }
}

TEST_P(BalancerFailureTest, AReportedInstanceIsAvoidedUntilItsTimeHasPassed) {
  using std::chrono::seconds;
  Balancer balancer = balancer_in("x");
  const View view = in_zones({"x1", "y1", "y2"});
  EXPECT_EQ(ids_of(picks(balancer, view)), "x1");
  balancer.report_failure(view->find("x1")->instance, kStart);
  balancer.report_failure(view->find("y1")->instance, kStart);
  EXPECT_EQ(ids_of(picks(balancer, view)), "y2");
  balancer.report_failure(view->find("x1")->instance, kStart + seconds(2));
  const View later = in_zones({"w1", "x1", "y1", "y2"});
  EXPECT_EQ(ids_of(picks(balancer, later, {}, kEnd - Duration(1))), "w1 y2");
  EXPECT_EQ(ids_of(picks(balancer, later, {}, kEnd)), "w1 y1 y2");
  EXPECT_EQ(ids_of(picks(balancer, later, {}, kEnd + seconds(2))), "x1");
}

TEST_P(BalancerFailureTest, OnlyTheLatestReportsCountUpToHalfOfTheService) {
  const View view = in_zones({"x1", "x2", "x3", "x4", "y1", "y2", "y3", "y4", "y5", "y6"});
  for (const std::string zone : {"", "y"}) {
    Balancer balancer = balancer_in(zone);
    Instant now = kStart;
    const auto report = [&](const char* id) {
      balancer.report_failure(view->find(id)->instance, now += Duration(1));
    };
    for (const char* id : {"x1", "x2", "x3", "x4", "y1", "y2", "y3", "y4", "y5"}) report(id);
    EXPECT_EQ(ids_of(picks(balancer, view)), "x1 x2 x3 x4 y6");
    report("x1");
    EXPECT_EQ(ids_of(picks(balancer, view)), "x2 x3 x4 y1 y6");
    EXPECT_EQ(ids_of(picks(balancer, view, {"x2"})), "y6");
  }
}

TEST(Balancer, ReportsDoNotLeaveAllRequestsToTheLightInstances) {
  const auto view = service({{.id = "a"},
                             {.id = "b"},
                             {.id = "c", .weight = 1},
                             {.id = "d"},
                             {.id = "e", .weight = 1},
                             {.id = "f", .weight = 1}});
  Balancer balancer({.seed = 7, .avoid_for = std::chrono::hours(1)});
  for (const char* id : {"a", "b", "d"}) balancer.report_failure(view->find(id)->instance);
  EXPECT_GT(shares(balancer, view)["a"], 3600);
}

TEST_P(BalancerFailureTest, AnAvoidedInstanceIsBetterThanNone) {
  Balancer balancer = balancer_in("x");
  const View view = in_zones({"x1", "y1"});
  balancer.report_failure(view->find("x1")->instance, kStart);
  EXPECT_EQ(ids_of(picks(balancer, view, {"y1"})), "x1");
  EXPECT_EQ(ids_of(picks(balancer, view, {"y1", "x1"})), "y1");
  balancer.report_failure(view->find("y1")->instance, kStart);
  EXPECT_EQ(ids_of(picks(balancer, view)), "x1");
  EXPECT_EQ(ids_of(picks(balancer, view, {"x1"})), "y1");
}

TEST_P(BalancerFailureTest, AReportConcernsOneServiceAndAddress) {
  const auto with_a = [](const std::string& name, const std::string& address) {
    return service(
        {{.service = name, .id = "a", .address = address}, {.service = name, .id = "b"}});
  };
  Balancer balancer = balancer_in("");
  balancer.report_failure({.service = "web", .id = "a", .address = "old:80"}, kStart);
  EXPECT_EQ(ids_of(picks(balancer, with_a("web", "old:80"))), "b");
  EXPECT_EQ(ids_of(picks(balancer, with_a("web", "new:80"))), "a b");
  EXPECT_EQ(ids_of(picks(balancer, with_a("api", "old:80"))), "a b");
}

TEST(Balancer, PickUsesTheClockForReportedFailures) {
  Balancer balancer({.avoid_for = std::chrono::hours(1)});
  const auto view = three();
  balancer.report_failure(view->find("a")->instance);
  balancer.report_failure(view->find("b")->instance, BootClock::now() - std::chrono::hours(2));
  const auto picked = shares(balancer, view);
  EXPECT_FALSE(picked.contains("a"));
  EXPECT_TRUE(picked.contains("b"));
}

TEST(Balancer, AKeyOfAFailedInstanceGoesWhereItWillGoOnceThatIsDown) {
  for (const std::string zone : {"", "x", "y"}) {
    std::vector<Instance> instances{{.id = "a", .zone = "x"},
                                    {.id = "b", .zone = "y"},
                                    {.id = "c", .weight = 30, .zone = "y"},
                                    {.id = "d", .zone = "y"}};
    const auto before = service(instances);
    const std::size_t failed = zone == "x" ? 0 : 1;
    instances[failed].status = InstanceStatus::down;
    const auto after = service(instances);
    const BalancerOptions options{.policy = BalancePolicy::consistent_hash, .zone = zone};
    Balancer informed(options);
    Balancer retrying(options);
    Balancer avoiding(options);
    avoiding.report_failure(instances[failed], Instant());
    const std::vector tried{before->instances()[failed]};
    for (int i = 0; i < 1000; ++i) {
      const std::string key = std::to_string(i);
      const std::string expected = informed.pick(after, key)->id;
      ASSERT_EQ(retrying.pick(before, key, tried)->id, expected);
      ASSERT_EQ(avoiding.pick_at(Instant(), before, key)->id, expected);
    }
  }
}

TEST(Balancer, NobodyIsThere) {
  Balancer balancer;
  EXPECT_FALSE(balancer.pick(service({})));
  EXPECT_FALSE(balancer.pick(service({{.id = "a", .weight = 0}})));
}

}  // namespace
}  // namespace conclave
