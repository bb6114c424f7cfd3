#include "conclave/registry/balancer.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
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
  // Once it has any, it only gets those for which it was drawn twice.
  EXPECT_GT(fast, 120);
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

TEST(Balancer, NobodyIsThere) {
  Balancer balancer;
  EXPECT_FALSE(balancer.pick(service({})));
  EXPECT_FALSE(balancer.pick(service({{.id = "a", .weight = 0}})));
}

}  // namespace
}  // namespace conclave
