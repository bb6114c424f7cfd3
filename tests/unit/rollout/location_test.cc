#include "conclave/rollout/location/location.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/registry/own_origin.h"
#include "conclave/rollout/rules/capacity.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/rollout/rules/service_groups.h"

namespace conclave::rollout {
namespace {

LocatedHost own_machine() {
  LocatedHost machine = LocatedHost::of("10.0.0.7", {"10.0.0.7", "172.18.0.1", "Node7"}, "a/1",
                                        {"pool", "203.0.113.1"});
  machine.host_name = "node7";
  return machine;
}

TEST(MachineMatch, AFingerprintFindsWhatHasAnotherAddress) {
  const LocatedHost own = own_machine();
  EXPECT_EQ(match(own, {"203.0.113.1", {"a/1"}}), Match::yes);
  EXPECT_EQ(match(own, {"pool", {"a/1"}}), Match::yes);
  EXPECT_EQ(match(own, {"127.0.0.1", {"a/1", true}}), Match::yes);
  EXPECT_EQ(match(own, {.host = "10.9.9.9", .origin = {"a/1"}, .is_writer = true}), Match::yes);
}

TEST(MachineMatch, SharedAddressesOfOtherMachinesAndOfClonesAreNotOwn) {
  for (const char* other : {"b/2", "a/2"}) {
    EXPECT_EQ(match(own_machine(), {"203.0.113.1", {other}}), Match::no) << other;
    EXPECT_EQ(match(own_machine(), {"pool", {other}}), Match::no) << other;
    EXPECT_EQ(match(own_machine(), {"172.18.0.1", {other, true}}), Match::no) << other;
    EXPECT_EQ(match(own_machine(), {"127.0.0.1", {other, true}}), Match::no) << other;
  }
}

TEST(MachineMatch, WhatIsRegisteredForAnotherMachineBelongsToThatMachine) {
  for (const char* host :
       {"10.0.0.8", "172.31.0.8", "192.168.1.8", "100.64.0.8", "fd00::8", "db", "198.51.100.8"})
    EXPECT_EQ(match(own_machine(), {host, {"a/1"}}), Match::no) << host;
  EXPECT_EQ(match(own_machine(), {"10.0.0.7", {"b/2"}}), Match::yes);
}

TEST(MachineMatch, TheAddressDecidesForContainersAndWithoutAFingerprint) {
  EXPECT_EQ(match(own_machine(), {"node7"}), Match::yes);
  EXPECT_EQ(match(own_machine(), {"203.0.113.1"}), Match::no);
  EXPECT_EQ(match(own_machine(), {"10.0.0.7", {"container/1", true}}), Match::yes);
  const LocatedHost named = LocatedHost::of("127.0.0.2", {}, "", {});
  EXPECT_EQ(match(named, {"127.0.0.2", {"a/1", true}}), Match::yes);
  EXPECT_EQ(match(named, {"127.0.0.3", {"a/1", true}}), Match::no);
  EXPECT_EQ(match(LocatedHost{}, {.is_writer = true}), Match::no);
}

TEST(MachineMatch, APermitOutlastsAReboot) {
  const auto holder = LocatedHost::of_permit(
      {.drain_host = "10.0.0.7", .fingerprint = "a/1", .drain_names = {"203.0.113.1"}});
  EXPECT_EQ(match(holder, {"10.0.0.7", {"a/2", true}}), Match::yes);
  EXPECT_EQ(match(holder, {"203.0.113.1", {"a/2"}}), Match::yes);
  EXPECT_EQ(match(holder, {"10.0.0.7", {"b/2", true}}), Match::no);
  EXPECT_EQ(match(holder, {"10.0.0.8", {"a/clone", true}}), Match::no);
}

TEST(MachineMatch, AHostNameCountsAlsoForAContainer) {
  const auto named = [](const char* fingerprint) {
    return match(own_machine(), {.origin = {fingerprint}, .is_writer = true, .host_name = "node7"});
  };
  EXPECT_EQ(named(""), Match::namesake);
  EXPECT_EQ(named("a/earlier-boot"), Match::namesake);
  EXPECT_EQ(named("container/2"), Match::namesake);
}

TEST(MachineMatch, AnAddressThatAnOperatorHasNamedTakesAContainerOrAVirtualMachine) {
  const auto named = [](const char* host) {
    return match(LocatedHost::of(host, {"10.0.0.7"}, "a/1", {}), {host, {"b/2", true}});
  };
  EXPECT_EQ(named("172.17.0.2"), Match::yes);
  EXPECT_EQ(named("192.168.122.10"), Match::yes);
  for (const char* host : {"10.0.0.7", "172.17.0.1", "127.0.0.1"})
    EXPECT_EQ(named(host), Match::no) << host;
}

TEST(MachineMatch, ANetworkIsSharedWhateverTheHostNameIs) {
  EXPECT_TRUE(is_same_network("a/1", "container/1"));
  EXPECT_FALSE(is_same_network("a/1", "a/2"));
  EXPECT_FALSE(is_same_network("", ""));
}

TEST(MachineMatch, AnExternalInstanceHasNoFingerprint) {
  Instance instance{.service = "web", .id = "a", .address = "127.0.0.1:80"};
  EXPECT_NE(registry::own_origin(instance).fingerprint, "");
  EXPECT_TRUE(registry::own_origin(instance).has_address);
  instance.metadata["external"] = "true";
  EXPECT_EQ(registry::own_origin(instance).fingerprint, "");
}

// The service `web` has one instance on the machine a/1, behind the same router as the machine b/2.
class LastInstance : public testing::Test {
 protected:
  LastInstance() { add("a", "a/1"); }

  void add(const std::string& id, const std::string& fingerprint,
           InstanceStatus status = InstanceStatus::up) {
    const Instance instance{
        .service = "web", .id = id, .address = "203.0.113.1:80", .status = status};
    kvs_.push_back({.key = registry::instance_key("web", id),
                    .value = registry::encode(instance, {1, 1}, {fingerprint})});
  }
  void drain(const std::string& id) {
    kvs_.push_back(
        {.key = registry::override_key("web", id),
         .value = with_drain(
             {}, {.host = "10.0.0.7", .rollout = "other", .id = id, .fingerprint = id + "/2"})});
  }
  bool waits_for(const std::vector<Holder>& permits) const {
    return service_obstacle(service_groups(kvs_, own_machine()), permits, own_machine(), "a")
        .has_value();
  }

  std::vector<KeyValue> kvs_;
  // Each machine has the same private address.
  const Holder other_{
      .id = "b", .drain_host = "10.0.0.7", .fingerprint = "b/2", .drain_names = {"203.0.113.1"}};
};

TEST_F(LastInstance, WaitsFromTheOtherMachinesAdmissionOn) {
  add("b", "b/2");
  EXPECT_FALSE(waits_for({}));
  EXPECT_TRUE(waits_for({other_}));
  add("c", "c/3");
  EXPECT_FALSE(waits_for({other_}));
}

TEST_F(LastInstance, WaitsWhileTheOtherMachineRebootsOrIsLeftDrained) {
  drain("b");
  EXPECT_TRUE(waits_for({other_}));
  EXPECT_TRUE(waits_for({}));
  add("c", "c/3");
  EXPECT_FALSE(waits_for({}));
}

TEST_F(LastInstance, WaitsWhileAMachineRebootsWithoutADrain) {
  const Holder stored = Holder::decode("b", Holder{.id = "b", .services = {"web"}}.encode(), 1);
  EXPECT_TRUE(waits_for({stored}));
  EXPECT_FALSE(waits_for({{.id = "b", .services = {"api"}}}));
}

TEST_F(LastInstance, DoesNotWaitWhereThatCannotHelp) {
  EXPECT_FALSE(waits_for({other_}));
  add("c", "c/3", InstanceStatus::down);
  EXPECT_FALSE(waits_for({other_}));
}

TEST_F(LastInstance, DoesNotWaitForItsOwnPermitOfAnotherRollout) {
  const auto waits_for_permit = [this](const char* id, const char* host, const char* fingerprint) {
    return waits_for(
        {{.id = id, .drain_host = host, .fingerprint = fingerprint, .services = {"web"}}});
  };
  EXPECT_FALSE(waits_for_permit("z", "10.0.0.7", "a/1"));
  EXPECT_FALSE(waits_for_permit("z", "10.0.0.7", ""));
  EXPECT_FALSE(waits_for_permit("z", "10.0.0.7", "a/0")) << "it has booted since";
  EXPECT_FALSE(waits_for_permit("a", "10.0.0.99", "a/0")) << "and has got another address";
  EXPECT_TRUE(waits_for_permit("z", "10.0.0.99", "a/0")) << "a clone";
  EXPECT_TRUE(waits_for_permit("a", "10.0.0.7", "b/2")) << "a machine behind another router";
}

TEST_F(LastInstance, AMachineIsAwayOnlyFromAServiceInWhichItGetsNoRequests) {
  const auto own_drains = [this] {
    std::vector<Drain> drains;
    service_groups(kvs_, own_machine(), &drains);
    return drains.size();
  };
  kvs_.push_back({.key = registry::override_key("web", "gone"),
                  .value = with_drain({}, {.host = "10.0.0.7", .rollout = "other", .id = "a"})});
  EXPECT_EQ(own_drains(), 0U);
  EXPECT_FALSE(waits_for({}));
  kvs_.erase(kvs_.begin());
  drain("z");
  EXPECT_EQ(own_drains(), 1U);
}

TEST_F(LastInstance, AMachineThatServesNothingDoesNotWait) {
  drain("a");
  add("b", "b/2");
  EXPECT_FALSE(waits_for({other_}));
}

TEST_F(LastInstance, KeepUpTellsTheMachinesApart) {
  add("b", "b/2");
  const auto is_refused = [this](const std::vector<Holder>& holders) {
    Aliases aliases;
    aliases.add(own_machine());
    const TxnResult answer{.results = {GetResult{.kvs = kvs_}}};
    return Capacity({{"web", 1}}, holders, answer, aliases).obstacle("10.0.0.7").has_value();
  };
  EXPECT_FALSE(is_refused({}));
  EXPECT_TRUE(is_refused({other_}));
  EXPECT_TRUE(is_refused({{.id = "b",
                           .drain_host = "10.0.0.8",
                           .fingerprint = "b/earlier",
                           .drain_names = {"203.0.113.1"}}}));
}

// Two machines under --copies 2, so that the election can never spare this host, which leads.
class SmallDatabase : public testing::Test {
 protected:
  SmallDatabase() { snapshot_.plan.emplace(); }

  std::string refusal() const {
    const auto found = group_obstacle(Keys("up"), snapshot_, survey_, 2000);
    return found ? found->text : "";
  }
  Group& group() { return survey_.groups.front(); }

  Snapshot snapshot_;
  GroupSurvey survey_{.groups = {{.election = "db",
                                  .members = {{.name = "a", .is_own = true, .leads = true},
                                              {.name = "b", .is_healthy = true}},
                                  .needed = 2,
                                  .has_positions = true}}};
};

TEST_F(SmallDatabase, OnlyThePrimaryWaitsForTheEndOfAPause) {
  EXPECT_EQ(refusal(), "");
  group().is_paused = true;
  EXPECT_NE(refusal().find("during its pause"), std::string::npos);
  std::swap(group().members[0].leads, group().members[1].leads);
  EXPECT_EQ(refusal(), "");
}

TEST_F(SmallDatabase, ALeaderRestsAfterNotNowIfItWouldHandOver) {
  survey_.not_now_ms = 1000;
  EXPECT_NE(refusal().find("within the last hour"), std::string::npos);
  group().members[1].may_lead = false;
  EXPECT_EQ(refusal(), "");
}

}  // namespace
}  // namespace conclave::rollout
