#include "conclave/rollout/location/name_finder.h"

#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::rollout {
namespace {

// The machine node7 has the fingerprint a/1 and the address 10.0.0.7, and listens on port 80.
class FindingNames : public testing::Test {
 protected:
  using Ids = std::vector<std::string>;

  void add(const std::string& id, const std::string& address,
           const registry::Origin& origin = {"a/1"},
           const std::map<std::string, std::string>& metadata = {},
           registry::Announcer announcer = {1, 1}) {
    const Instance instance{
        .address = address, .metadata = metadata, .runs_at_announcer = has_program_};
    kvs_.push_back({.key = registry::instance_key(service_, id),
                    .value = registry::encode(instance, announcer, origin)});
  }

  // Returns the ids of the machine's instances.
  Ids find() {
    LocalFacts facts{.machine = LocatedHost::of(drain_host_, {"10.0.0.7"}, "a/1", remembered_),
                     .bridges = {"172.17.0.1"},
                     .containers = containers_,
                     .ports = {80}};
    facts.machine.host_name = "node7";
    facts.resolve = [this](const std::string& host) {
      return names_.contains(host) ? Ids{host, names_.at(host)} : Ids{host};
    };
    NameFinder finder(facts);
    for (const KeyValue& kv : kvs_) finder.take(kv);
    found_ = std::move(finder).finish();
    Ids ids;
    for (const KeyValue& kv : found_.instances)
      ids.push_back(registry::parse_key(kv.key).value().id);
    return ids;
  }
  bool has_warned(const std::string& text) const {
    return found_.warnings.size() == 1 && found_.warnings.front().find(text) != std::string::npos;
  }

  const std::map<std::string, std::string> names_{
      {"www.example", "10.0.0.7"}, {"node7.example", "10.0.0.7"}, {"out.example", "192.168.7.2"}};
  std::string drain_host_ = "10.0.0.7";
  std::string service_ = "web";
  bool has_program_ = false;
  Ids remembered_;
  Ids containers_;
  std::vector<KeyValue> kvs_;
  FoundNames found_;
};

TEST_F(FindingNames, ANameThatEachMachineResolvesToItselfTakesOnlyOwnInstances) {
  add("own", "www.example:80");
  add("other", "www.example:80", {"b/2"});
  add("earlier-release", "www.example:80", {});
  EXPECT_EQ(find(), Ids{"own"});
  EXPECT_EQ(found_.warnings, Ids{});
}

TEST_F(FindingNames, ANameAfterTheHostTakesRecordsWithoutAFingerprint) {
  add("a", "node7.example:80", {});
  add("elsewhere", "node7.other.example:80", {});
  EXPECT_EQ(find(), Ids{"a"});
  remembered_ = found_.machine.shared_names;
  kvs_.clear();
  find();
  EXPECT_EQ(found_.aliases, Ids{"node7.example"});
}

TEST_F(FindingNames, TheOnlyForeignAddressIsForwardedIfItsPortListens) {
  add("a", "192.168.7.2:80");
  add("b", "out.example:8443");
  add("neighbor", "192.168.7.2:81", {"b/2"});
  EXPECT_EQ(find(), (Ids{"a", "b"}));
  EXPECT_TRUE(has_warned("web/a at 192.168.7.2:80 (and 1 more) is drained"));
}

TEST_F(FindingNames, ARegistrarOfSeveralMachinesHasNoneOfThem) {
  for (const std::string n : {"1", "2", "3"}) add(n, "198.51.100." + n + ":80");
  EXPECT_EQ(find(), Ids{});
  EXPECT_TRUE(has_warned("(and 2 more) is not drained"));
}

TEST_F(FindingNames, AManagedDatabaseIsNotItsRegistrars) {
  add("db", "198.51.100.1:5432");
  EXPECT_EQ(find(), Ids{});
  EXPECT_TRUE(has_warned("is not drained"));
}

TEST_F(FindingNames, AnAddressThatAnotherMachineHasIsThatMachines) {
  add("registered-here", "10.0.0.8:80");
  add("its-own", "10.0.0.8:81", {"b/2", true});
  add("forwarded", "203.0.113.1:80");
  EXPECT_EQ(find(), Ids{"forwarded"});
}

TEST_F(FindingNames, MetadataAndAnOwnCandidateSettleIt) {
  add("stated", "203.0.113.1:8080", {"a/1"}, {{"external", "false"}});
  add("replica", "192.168.7.2:5432", {"a/1"}, {}, {});
  add("beside-it", "192.168.7.2:8080");
  EXPECT_EQ(find(), (Ids{"stated", "replica", "beside-it"}));
  EXPECT_EQ(found_.warnings, Ids{});
}

TEST_F(FindingNames, AMachineWithANamedOutsideAddressHasNoSecondOne) {
  drain_host_ = "203.0.113.1";
  add("named", "203.0.113.1:80");
  add("other", "198.51.100.1:80");
  EXPECT_EQ(find(), Ids{"named"});
}

TEST_F(FindingNames, ABridgesAddressCountsIfNoOtherMachineSeemsToUseIt) {
  add("a", "172.17.0.1:80", {"container/3"});
  EXPECT_EQ(find(), Ids{"a"});
  add("b", "172.17.0.1:80", {"container/4"});
  EXPECT_EQ(find(), Ids{});
  EXPECT_TRUE(has_warned("add --drain-host 172.17.0.1"));
}

TEST_F(FindingNames, AnOwnInstanceExplainsThePortThatANeighborUsesToo) {
  add("neighbor", "10.0.0.8:80");
  add("own", "10.0.0.7:80", {"a/1", true});
  EXPECT_EQ(find(), Ids{"own"});
  EXPECT_TRUE(has_warned("web/neighbor at 10.0.0.8:80 is not drained"));
}

TEST_F(FindingNames, AnOutsideAddressDiffersFromANeighborByItsRangeOrItsService) {
  const auto is_drained = [this](const char* service, const char* address) {
    kvs_.clear();
    service_ = "web";
    add("own", "10.0.0.7:80", {"a/1", true});
    service_ = service;
    add("foreign", address);
    return find() == Ids{"own", "foreign"};
  };
  for (const char* address : {"203.0.113.7:80", "172.32.0.1:80", "100.128.0.1:80"}) {
    EXPECT_TRUE(is_drained("web", address)) << address;
    EXPECT_TRUE(is_drained("web-public", address)) << address;
  }
  for (const char* address : {"out.example:80", "172.31.0.1:80", "100.127.0.1:80"}) {
    EXPECT_FALSE(is_drained("web", address)) << address;
    EXPECT_TRUE(is_drained("web-public", address)) << address;
  }
  for (const char* address : {"10.0.0.8:80", "10.9.0.8:80", "[fd00::8]:80", "unknown.example:80"}) {
    EXPECT_FALSE(is_drained("api", address)) << address;
  }
}

TEST_F(FindingNames, ProgramsForSeveralOtherMachinesOnlyWatch) {
  has_program_ = true;
  for (const std::string network : {"10.0.0.", "192.168.1.", "198.51.100.", "nas-"}) {
    kvs_.clear();
    add("a", network + "8:9000");
    add("a2", network + "8:9001");
    EXPECT_EQ(find(), (Ids{"a", "a2"}));
    add("b", network + "9:9000");
    EXPECT_EQ(find(), Ids{});
    EXPECT_TRUE(has_warned("(and 2 more) is not drained"));
    add("stated", network + "9:9001", {"a/1"}, {{"external", "false"}});
    EXPECT_EQ(find(), Ids{"stated"});
  }
}

TEST_F(FindingNames, AProgramThatListensMayHaveSeveralOutsideAddresses) {
  has_program_ = true;
  add("a", "10.1.0.8:80");
  add("b", "192.168.1.9:80");
  EXPECT_EQ(find(), (Ids{"a", "b"}));
  EXPECT_TRUE(has_warned("(and 1 more) is drained"));
  add("own", "10.0.0.7:80", {"a/1", true});
  EXPECT_EQ(find(), Ids{"own"});
}

TEST_F(FindingNames, AContainerIsPartOfTheMachine) {
  containers_ = {"/3", "172.17.0.2", "/4", "10.0.0.7", "/idle", "172.17.0.3"};
  add("bridged", "172.17.0.2:80", {"image/3", true});
  add("rootless", "10.0.0.7:80", {"image/4", true});
  add("by-the-agent", "172.17.0.2:81");
  add("of-another-machine", "172.17.0.2:80", {"image/5", true});
  EXPECT_EQ(find(), (Ids{"bridged", "rootless", "by-the-agent"}));
  EXPECT_EQ(found_.warnings, Ids{});
  EXPECT_EQ(found_.machine.shared_names, (Ids{"/3", "/4", "172.17.0.2"}));
}

TEST_F(FindingNames, WhatAContainerAnnouncesNeitherSuggestsNatNorRefutesIt) {
  containers_ = {"/3"};
  add("announced", "10.0.0.8:80", {"image/3"});
  EXPECT_EQ(find(), Ids{});
  add("forwarded", "203.0.113.1:80");
  EXPECT_EQ(find(), Ids{"forwarded"});
}

TEST_F(FindingNames, AContainerThatTheHostCannotSeeGetsAWarning) {
  add("rootless", "10.0.0.7:80", {"image/4", true});
  EXPECT_EQ(find(), Ids{});
  EXPECT_TRUE(has_warned("add --drain-host 10.0.0.7"));
  kvs_.clear();
  containers_ = {"", "172.17.0.2"};
  add("bridged", "172.17.0.2:80", {"image/3", true});
  EXPECT_EQ(find(), Ids{});
  EXPECT_TRUE(has_warned("as root"));
}

}  // namespace
}  // namespace conclave::rollout
