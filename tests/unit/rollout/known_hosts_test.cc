#include "conclave/rollout/location/known_hosts.h"

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"

namespace conclave {
namespace {

using Texts = std::vector<std::string>;

// `fields` are separated by blanks.
KeyValue stored(const std::string& key, std::string fields, LeaseId lease = 1) {
  std::ranges::replace(fields, ' ', '\n');
  return {.key = key, .value = fields + '\n', .lease = lease};
}

KeyValue instance_at(const std::string& address, const std::string& fields) {
  return stored("+svc/web/" + address + "/instance", "address=" + address + " " + fields);
}

KeyValue result_of(const std::string& id, const std::string& host) {
  return stored("+rollout/os/r/" + id, "machine=" + host + "-9a3f01c2-0123456789abcdef", 0);
}

std::vector<KnownHost> hosts_in(const std::vector<KeyValue>& kvs) {
  std::vector<HostRecord> records;
  for (const KeyValue& kv : kvs) add_host_records(kv, records);
  return group_hosts(std::move(records));
}

// Each host as "NAME: ID ID".
Texts outline_of(const std::vector<KeyValue>& kvs) {
  Texts lines;
  for (const KnownHost& host : hosts_in(kvs)) {
    lines.push_back(host.name + ":");
    for (const HostRecord& record : host.records) lines.back() += " " + record.id;
  }
  return lines;
}

std::string name_found(const std::vector<KnownHost>& hosts, const std::string& text) {
  const Result<const KnownHost*> host = find_host(hosts, text);
  return host ? (*host)->name : host.error().message;
}

TEST(KnownHosts, OneMachineHasOneName) {
  const std::vector<KeyValue> kvs{
      instance_at("10.0.0.7:80", "host_name=Web1.example fingerprint=a/1 own_address=1"),
      instance_at("[2001:DB8:0::7]:80", "fingerprint=a/1 own_address=1"),
      instance_at("10.0.0.7:81", "status=up"),
      stored("+elect/db/c/1", "host=Web1.example label=10.1.0.7:5432 fingerprint=a/1"),
      stored("+elect/db/m/1", "host=Web1.example label=10.1.0.7:5432 fingerprint=a/0", 0),
      result_of("front", "Web1.example")};
  EXPECT_EQ(outline_of(kvs),
            Texts{"web1.example: 10.1.0.7:5432 10.0.0.7:80 10.0.0.7:81 [2001:DB8:0::7]:80 front"});
  const std::vector<KnownHost> hosts = hosts_in(kvs);
  for (const char* text : {"web1", "WEB1.example.", "front", "10.0.0.7", "10.1.0.7", "2001:db8::7",
                           "[2001:db8:0:0::7]"}) {
    EXPECT_EQ(name_found(hosts, text), "web1.example") << text;
    EXPECT_EQ(find_host_id(hosts, text, HostRecord::Kind::rollout, "os").value(), "front");
    EXPECT_EQ(find_host_id(hosts, text, HostRecord::Kind::candidate, "db").value(),
              "10.1.0.7:5432@Web1.example");
  }
  for (const std::string text : {"web", "10", "10.1", "web1.other", "10.0.0.70", ""}) {
    EXPECT_EQ(name_found(hosts, text), "no host is known as " + text);
    EXPECT_FALSE(find_host_id(hosts, text, HostRecord::Kind::candidate, "db")) << text;
  }
}

TEST(KnownHosts, WhatSeveralHostsShareIsAmbiguous) {
  const std::vector<KnownHost> hosts =
      hosts_in({instance_at("10.0.0.1:80", "host_name=web.east fingerprint=a/1 own_address=1"),
                instance_at("172.17.0.1:1", "host_name=web.east fingerprint=a/1 own_address=1"),
                instance_at("10.0.0.2:80", "host_name=web.west fingerprint=a/2 own_address=1"),
                instance_at("172.17.0.1:2", "host_name=web.west fingerprint=a/2 own_address=1"),
                instance_at("10.0.0.3:80", "host_name=clone fingerprint=b/3 own_address=1"),
                instance_at("10.0.0.4:80", "host_name=clone fingerprint=b/4 own_address=1"),
                result_of("east", "web.east")});
  ASSERT_EQ(hosts.size(), 4U);
  EXPECT_EQ(name_found(hosts, "clone"),
            "clone is ambiguous; it fits clone (10.0.0.3) and clone (10.0.0.4)");
  for (const char* text : {"web", "172.17.0.1"}) {
    EXPECT_EQ(find_host(hosts, text).error().code, Errc::invalid_argument) << text;
    EXPECT_EQ(find_host_id(hosts, text, HostRecord::Kind::rollout, "os").value(), "east");
  }
}

TEST(KnownHosts, ARecordThatWasWrittenForAnotherHostCountsThere) {
  EXPECT_EQ(outline_of({instance_at("10.0.0.1:80", "host_name=node fingerprint=a/1 own_address=1"),
                        instance_at("10.0.0.1:81", "host_name=box fingerprint=b/2 runs_here=1"),
                        instance_at("203.0.113.1:80", "host_name=node fingerprint=a/1 runs_here=1"),
                        instance_at("10.0.0.9:80", "host_name=node fingerprint=a/1"),
                        result_of("switch1", "node"), result_of("switch2", "node")}),
            (Texts{"10.0.0.9: 10.0.0.9:80", "node: 10.0.0.1:80 10.0.0.1:81 203.0.113.1:80",
                   "switch1: switch1", "switch2: switch2"}));
}

TEST(KnownHosts, ARecordWithoutANameFindsItsHost) {
  EXPECT_EQ(outline_of({instance_at("10.0.0.1:80", "fingerprint=a/1 own_address=1"),
                        instance_at("10.0.0.2:80", "fingerprint=a/2 own_address=1"),
                        stored("+rollout/os/g/1", "id=one fingerprint=a/1"),
                        stored("+rollout/os/y/1", "one\tzone two\t", 0)}),
            (Texts{"10.0.0.2: 10.0.0.2:80", "one: 10.0.0.1:80 one", "two: two"}));
}

TEST(KnownHosts, ALostInstanceBelongsToItsRebootedHostButNotToANamesake) {
  KeyValue before_reboot =
      instance_at("10.0.0.1:81", "host_name=box fingerprint=a/0 own_address=1");
  KeyValue of_namesake = instance_at("10.0.0.2:80", "host_name=box fingerprint=b/2 own_address=1");
  before_reboot.lease = of_namesake.lease = 0;
  EXPECT_EQ(outline_of({instance_at("10.0.0.1:80", "host_name=box fingerprint=a/1 own_address=1"),
                        before_reboot, of_namesake}),
            (Texts{"box: 10.0.0.1:80 10.0.0.1:81", "box: 10.0.0.2:80"}));
}

// All hosts are clones with one virtual address, and some have rebooted since their results.
TEST(KnownHosts, AnyMixOfRecordsInAnyOrderGivesTheTrueHosts) {
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    std::vector<KeyValue> kvs;
    std::map<std::string, std::size_t> wanted;
    for (int n = 1; n < 10; ++n) {
      const std::string name = formatted("node{}", n);
      const std::string print = formatted("fingerprint=a/{}", n);
      const std::vector<KeyValue> all{
          stored("+elect/db/c/" + name, formatted("host={} label=10.9.9.9:1 {}", name, print)),
          instance_at(formatted("10.0.0.{}:80", n), print + " own_address=1"),
          instance_at(formatted("172.17.0.1:{}", n),
                      formatted("{} own_address=1 host_name={}", print, name)),
          stored("+elect/old/m/" + name, formatted("host={} label=x {}0", name, print), 0),
          result_of(formatted("id{}", n), name)};
      for (const KeyValue& kv : all) {
        if (&kv != &all.front() && random() % 2 == 0) continue;
        kvs.push_back(kv);
        ++wanted[name];
      }
    }
    std::ranges::shuffle(kvs, random);
    const std::vector<KnownHost> hosts = hosts_in(kvs);
    std::map<std::string, std::size_t> found;
    for (const KnownHost& host : hosts) found[host.name] = host.records.size();
    ASSERT_EQ(hosts.size(), wanted.size()) << "seed " << seed;
    ASSERT_EQ(found, wanted) << "seed " << seed;
  }
}

TEST(KnownHosts, AnyKeyAndValueGiveHostsThatTheirNamesFind) {
  const Texts roots{"+svc/", "+elect/", "+rollout/", "", "+svc"};
  const Texts parts{"", "a", ".", "/", "instance", "c", "m", "r", "s/h", "y", "g", "%2", "\xff"};
  const Texts names{"address", "host", "label", "id", "machine", "fingerprint", "own_address"};
  const Texts values{"", ".", "a", "a:1", ".:1", "/", "a/1", "::1", "-0-0123456789abcdef", "\t"};
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): a failure must repeat
  const auto any = [&random](const Texts& texts) { return texts[random() % texts.size()]; };
  for (int round = 0; round < 2000; ++round) {
    std::vector<KeyValue> kvs(10);
    for (KeyValue& kv : kvs) {
      kv.key = any(roots) + joined(Texts{any(parts), any(parts), any(parts)}, "/");
      for (int field = 0; field < 4; ++field) kv.value += any(names) + "=" + any(values) + "\n";
    }
    const std::vector<KnownHost> hosts = hosts_in(kvs);
    for (const KnownHost& host : hosts) {
      ASSERT_NE(host.name, "") << "round " << round;
      const Result<const KnownHost*> found = find_host(hosts, host.name);
      ASSERT_TRUE(found || found.error().code == Errc::invalid_argument) << "round " << round;
    }
  }
}

}  // namespace
}  // namespace conclave
