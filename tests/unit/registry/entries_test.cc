#include "conclave/registry/entries.h"

#include <string>
#include <utility>

#include <gtest/gtest.h>

namespace conclave::registry {
namespace {

Instance web3() {
  return {.service = "web", .id = "web-3", .address = "10.0.0.7:8080"};
}

// The message with which the instance is refused.
std::string refusal(const Instance& instance) {
  const Result<void> checked = instance.check();
  return checked ? "" : checked.error().message;
}

TEST(RegistryEntries, KeysCanBeReadAndParsed) {
  EXPECT_EQ(instance_key("web", "web-3"), "+svc/web/web-3/instance");
  EXPECT_EQ(override_key("a/b", "x+1"), "+svc/a%2fb/x%2b1/override");
  const auto name = parse_key(override_key("a/b", "x+1"));
  ASSERT_TRUE(name);
  EXPECT_EQ(name->kind, EntryName::Kind::override_);
  EXPECT_EQ(name->service, "a/b");
  EXPECT_EQ(name->id, "x+1");
  for (const std::string key :
       {"+svc/web", "+svc/web/instance", "+svc/web/a/b/instance", "+svc//a/instance",
        "+svc/web//instance", "+svc/web/a/other", "web/a/instance"}) {
    EXPECT_FALSE(parse_key(key)) << key;
  }
}

TEST(RegistryEntries, ValuesComeBackAsTheyWere) {
  Instance instance = web3();
  instance.status = InstanceStatus::draining;
  instance.weight = 30;
  instance.zone = "rack-7";
  instance.version = "1.4.2";
  instance.metadata = {{"team", "pay\nments"}, {"path", "/v2=1"}};
  const KeyValue kv{.key = instance_key("web", "web-3"), .value = encode(instance, {1234, 0xab})};
  const Result<Instance> read = decode_instance(*parse_key(kv.key), kv);
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(*read, instance);
  EXPECT_EQ(announcer_of(kv), (Announcer{1234, 0xab}));

  const InstanceOverride decided{.status = InstanceStatus::down, .weight = 5, .reason = "disk"};
  const Result<InstanceOverride> back = decode_override({.key = "k", .value = encode(decided)});
  ASSERT_TRUE(back) << back.error().message;
  EXPECT_EQ(*back, decided);
}

TEST(RegistryEntries, APersonNeedsToWriteOnlyTheAddress) {
  const KeyValue kv{.key = instance_key("web", "web-3"), .value = "address=10.0.0.7:8080"};
  const Result<Instance> read = decode_instance(*parse_key(kv.key), kv);
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(*read, web3());
  EXPECT_EQ(announcer_of(kv), Announcer());
}

TEST(RegistryEntries, WhatCannotBeReadIsNamed) {
  const auto problem = [](const std::string& value) {
    const KeyValue kv{.key = instance_key("web", "a"), .value = value};
    const Result<Instance> read = decode_instance(*parse_key(kv.key), kv);
    return read ? "" : read.error().message;
  };
  const std::string cannot = "cannot read +svc/web/a/instance: ";
  EXPECT_EQ(problem("10.0.0.7"), cannot + "it takes lines of the form name=value");
  EXPECT_EQ(problem("address=h:1\nweight=x"), cannot + "weight must be a number");
  EXPECT_EQ(problem("address=h:1\nstatus=UP"),
            cannot + "status must be starting, up, draining or down, not UP");
  EXPECT_NE(problem("weight=1").find("address"), std::string::npos);
}

TEST(RegistryEntries, ANumberThatIsNoAddressIsNoNameEither) {
  for (const char* address : {"10.0.0.7:80", "[::1]:80", "7.example:80", "web-7:80", "web.:80"}) {
    EXPECT_TRUE(parse_host_port(address)) << address;
  }
  for (const char* address : {"999.1.1.1:80", "10.0.7:80", "7:80", "web.7:80"}) {
    EXPECT_FALSE(parse_host_port(address)) << address;
  }
}

TEST(RegistryEntries, AWrongInstanceIsRefusedByTheNameOfTheField) {
  EXPECT_EQ(refusal(web3()), "");
  Instance wrong = web3();
  wrong.id = "";
  EXPECT_EQ(refusal(wrong), "id must not be empty");
  wrong = web3();
  wrong.weight = 257;
  EXPECT_EQ(refusal(wrong), "weight must be from 0 to 256, not 257");
  wrong = web3();
  wrong.zone = "a\nb";
  EXPECT_EQ(refusal(wrong), "zone must not contain control characters");
  wrong = web3();
  wrong.metadata["a=b"] = "c";
  EXPECT_EQ(refusal(wrong), "metadata a=b must not have a =");
  for (const std::string address :
       {"", "10.0.0.7", ":80", "h:0", "h:99999", "h:80/x", "h:80/", "http://h:80", "2001:db8::7:80",
        "a b:80", "h:80 ", "a;b:80", "$x:80"}) {
    wrong = web3();
    wrong.address = address;
    EXPECT_TRUE(refusal(wrong).starts_with("address \"" + address + "\" is no address")) << address;
  }
  EXPECT_EQ(InstanceOverride().check().error().message,
            "an override must have a status or a weight");
}

TEST(RegistryEntries, AddressesComeApart) {
  EXPECT_EQ(parse_host_port("[2001:db8::7]:80").value(), (HostPort{"2001:db8::7", 80}));
  EXPECT_EQ(parse_host_port("web-3.example:8080").value(), (HostPort{"web-3.example", 8080}));
}

TEST(RegistryEntries, AnOwnersDrainLeavesNoTrace) {
  const InstanceOverride drain{.status = InstanceStatus::draining};
  const auto with = [&](const std::string& value, const std::string& owner) {
    return with_host_decision({.value = value}, "h", drain, owner);
  };
  const auto without = [](const std::string& value, const std::string& owner) {
    return without_host_decision({.value = value}, "h", owner);
  };
  const std::string own =
      encode(InstanceOverride{.status = InstanceStatus::down, .reason = "disk"});
  for (const std::string& before : {std::string(), own, with(own, "")}) {
    const std::string both = with(with(before, "a"), "b");
    EXPECT_EQ(with(both, "b"), both);
    EXPECT_EQ(without(both, "c"), both);
    EXPECT_EQ(decode_override({.value = without(both, "a")}).value().status, drain.status);
    EXPECT_EQ(without(without(both, "a"), "b"), before);
    EXPECT_EQ(without(without(both, "b"), "a"), before);
    EXPECT_EQ(without(with(before, "a"), ""), before) << "an operator can lift it";
  }
  const std::string taken_over = with(with(own, "a"), "");
  EXPECT_EQ(without(taken_over, "a"), with(own, "")) << "the operator's later drain stays";
  EXPECT_EQ(without(taken_over, ""), with(own, "a")) << "and so does the owner's";
}

}  // namespace
}  // namespace conclave::registry
