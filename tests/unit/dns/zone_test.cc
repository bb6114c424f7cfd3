#include "conclave/dns/zone.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iterator>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <ldns/ldns.h>
#include <netdb.h>

#include "conclave/base/os/host_lookups.h"

namespace conclave::dns {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

std::shared_ptr<const DirectoryView> some_services() {
  const auto known = [](Instance instance) {
    return std::make_shared<const KnownInstance>(KnownInstance{.instance = std::move(instance)});
  };
  std::vector<InstancePointer> many;
  for (int i = 100; i < 200; ++i) {
    const std::string id = std::to_string(i);
    many.push_back(known({.service = "many", .id = id, .address = "10.0.0." + id + ":80"}));
  }
  DirectoryView::Services services;
  services["Web api"] = std::make_shared<const ServiceView>(std::vector<InstancePointer>{
      known({.service = "Web api", .id = "10.0.0.1:80", .address = "10.0.0.1:80", .zone = "a"}),
      known({.service = "Web api", .id = "b", .address = "[2001:db8::7]:81", .weight = 7}),
      known({.service = "Web api", .id = "c", .address = "c.example.org:82", .zone = "a"}),
      known({.service = "Web api",
             .id = "d",
             .address = "10.0.0.4:80",
             .status = InstanceStatus::draining})});
  services["one-host"] = std::make_shared<const ServiceView>(std::vector<InstancePointer>{
      known({.service = "one-host", .id = "a", .address = "10.0.0.1:80"}),
      known({.service = "one-host", .id = "b", .address = "10.0.0.1:81"}),
      known({.service = "one-host", .id = "in-no-answer", .address = "%H:82"})});
  // These have the labels of the two above, and must appear in no answer for them.
  for (const char* name : {"One.Host", "one_host", "web_api"}) {
    services[name] = std::make_shared<const ServiceView>(std::vector<InstancePointer>{
        known({.service = name, .id = "z", .address = "10.9.9.9:80"})});
  }
  services["many"] = std::make_shared<const ServiceView>(std::move(many));
  return std::make_shared<const DirectoryView>(9, std::move(services), std::vector<std::string>());
}

InstancePointer web_instance(int number, const std::string& zone = "", std::int64_t weight = 100) {
  const std::string address =
      "10.0." + std::to_string(number / 256) + "." + std::to_string(number % 256) + ":80";
  return std::make_shared<const KnownInstance>(
      KnownInstance{.instance = {.service = "web",
                                 .id = "h" + std::to_string(10'000 + number),
                                 .address = address,
                                 .weight = weight,
                                 .zone = zone}});
}

InstancePointer changed(const InstancePointer& known, InstanceStatus status,
                        std::vector<std::string> tags = {}) {
  KnownInstance copy = *known;
  copy.instance.status = status;
  copy.instance.tags = std::move(tags);
  return std::make_shared<const KnownInstance>(std::move(copy));
}

std::vector<InstancePointer> web_instances(int count) {
  std::vector<InstancePointer> instances;
  instances.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) instances.push_back(web_instance(i));
  return instances;
}

// Asks and reads with the library that other DNS programs use.
class DnsZoneTest : public ::testing::Test {
 protected:
  DnsZoneTest() { zone_.show(some_services()); }

  std::string query(const std::string& name, ldns_rr_type type, std::uint16_t takes_bytes = 0,
                    std::uint8_t edns_version = 0) {
    ldns_pkt* packet =
        ldns_pkt_query_new(ldns_dname_new_frm_str(name.c_str()), type, LDNS_RR_CLASS_IN, LDNS_RD);
    if (takes_bytes > 0) ldns_pkt_set_edns_udp_size(packet, takes_bytes);
    ldns_pkt_set_edns_version(packet, edns_version);
    std::uint8_t* bytes = nullptr;
    std::size_t size = 0;
    EXPECT_EQ(ldns_pkt2wire(&bytes, packet, &size), LDNS_STATUS_OK);
    std::string text(reinterpret_cast<char*>(bytes), size);
    std::free(bytes);
    ldns_pkt_free(packet);
    return text;
  }

  // The records of the answer, sorted; or the name of the error.
  std::vector<std::string> ask(const std::string& name, ldns_rr_type type, bool over_udp = true,
                               std::uint16_t takes_bytes = 0) {
    const std::string reply = zone_.answer(query(name, type, takes_bytes), over_udp, client_);
    ldns_pkt* packet = nullptr;
    if (ldns_wire2pkt(&packet, reinterpret_cast<const std::uint8_t*>(reply.data()), reply.size()) !=
        LDNS_STATUS_OK) {
      return {"unreadable"};
    }
    bytes_ = reply.size();
    truncated_ = ldns_pkt_tc(packet);
    additional_ = ldns_pkt_arcount(packet);
    std::vector<std::string> records;
    if (ldns_pkt_get_rcode(packet) == LDNS_RCODE_NXDOMAIN) records = {"no such name"};
    if (ldns_pkt_get_rcode(packet) == LDNS_RCODE_REFUSED) records = {"refused"};
    const ldns_rr_list* answer = ldns_pkt_answer(packet);
    for (std::size_t i = 0; i < ldns_rr_list_rr_count(answer); ++i) {
      ttl_seconds_ = ldns_rr_ttl(ldns_rr_list_rr(answer, i));
      char* text = ldns_rr2str(ldns_rr_list_rr(answer, i));
      std::string record = text;
      std::free(text);
      std::ranges::replace(record, '\t', ' ');
      record = record.substr(record.find(" IN ") + 4);
      records.push_back(record.substr(0, record.find('\n')));
    }
    ldns_pkt_free(packet);
    std::ranges::sort(records);
    return records;
  }

  // A new server, which has only the service "web".
  void serve(const std::vector<InstancePointer>& instances, std::uint64_t seed = 1) {
    zone_ = DnsZone({.domain = "example.internal", .zone = "a"}, seed);
    show(instances);
  }
  void show(const std::vector<InstancePointer>& instances) {
    DirectoryView::Services services;
    if (!instances.empty()) services["web"] = std::make_shared<const ServiceView>(instances);
    zone_.show(std::make_shared<const DirectoryView>(9, services, std::vector<std::string>()),
               now_);
  }

  DnsZone zone_{
      {.domain = "example.internal", .ttl_seconds = 5, .zone = "a", .udp_bytes_max = 1232}, 1};
  Instant now_{};
  std::string client_;
  std::size_t bytes_ = 0;
  bool truncated_ = false;
  std::size_t additional_ = 0;
  std::uint32_t ttl_seconds_ = 0;  // of the last record
};

TEST_F(DnsZoneTest, HasWhatGetsRequests) {
  EXPECT_THAT(ask("web-api.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.1"));
  EXPECT_THAT(ask("WEB-api.Example.internal", LDNS_RR_TYPE_AAAA), ElementsAre("AAAA 2001:db8::7"));
  const auto services =
      ElementsAre("SRV 0 25600 80 10-0-0-1-80.web-api.example.internal.",
                  "SRV 0 25600 82 c.example.org.", "SRV 1 1792 81 b.web-api.example.internal.");
  EXPECT_THAT(ask("web-api.example.internal", LDNS_RR_TYPE_SRV), services);
  EXPECT_EQ(additional_, 2U) << "their addresses";
  EXPECT_THAT(ask("_web-api._tcp.example.internal", LDNS_RR_TYPE_SRV), services);
  EXPECT_THAT(ask("10-0-0-1-80.web-api.example.internal", LDNS_RR_TYPE_A),
              ElementsAre("A 10.0.0.1"));
}

TEST_F(DnsZoneTest, TheTargetOfAnElectionsLeaderFollowsItsAddress) {
  const auto lead = [this](const char* address) {
    show({std::make_shared<const KnownInstance>(
        KnownInstance{.instance = {.service = "web", .id = "leader", .address = address}})});
    return ask("_web._tcp.example.internal", LDNS_RR_TYPE_SRV);
  };
  EXPECT_THAT(lead("10.0.0.7:80"), ElementsAre("SRV 1 256 80 10-0-0-7-80.web.example.internal."));
  EXPECT_THAT(lead("10.0.0.7:81"), ElementsAre("SRV 1 256 81 10-0-0-7-81.web.example.internal."));
  EXPECT_THAT(ask("10-0-0-7-81.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.7"));
  EXPECT_THAT(ask("leader.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.7"));
  EXPECT_THAT(ask("10-0-0-7-80.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("no such name"));
}

TEST_F(DnsZoneTest, HasAliasesNameServersAndUnderscores) {
  EXPECT_THAT(ask("c.web-api.example.internal", LDNS_RR_TYPE_A),
              ElementsAre("CNAME c.example.org."));
  EXPECT_THAT(ask("example.internal", LDNS_RR_TYPE_NS), ElementsAre("NS ns.example.internal."));
  EXPECT_THAT(ask("one_host.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.9.9.9"));
}

TEST_F(DnsZoneTest, NoResolverKeepsAnAliasInPlaceOfTheSrvRecords) {
  EXPECT_THAT(ask("c.web-api.example.internal", LDNS_RR_TYPE_SRV),
              ElementsAre("SRV 0 25600 82 c.example.org."));
  EXPECT_EQ(ttl_seconds_, 5U);
  ask("c.web-api.example.internal", LDNS_RR_TYPE_A);
  EXPECT_EQ(ttl_seconds_, 0U);
  std::string without_recursion = query("c.web-api.example.internal", LDNS_RR_TYPE_A);
  without_recursion[2] = 0;
  for (const bool for_all : {false, true}) {
    DnsZone zone({.domain = "example.internal", .has_aliases_for_all = for_all}, 1);
    zone.show(some_services());
    EXPECT_EQ(zone.answer(without_recursion, true).at(7), for_all ? 1 : 0) << "answers";
  }
}

TEST_F(DnsZoneTest, WeightsAreAsSmallAsTheirRatiosAllow) {
  serve({web_instance(1, "a", 90), web_instance(2, "a", 60)});
  EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_SRV),
              ElementsAre("SRV 0 512 80 h10002.web.example.internal.",
                          "SRV 0 768 80 h10001.web.example.internal."));
  show({web_instance(1, "a", 90)});
  EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_SRV),
              ElementsAre("SRV 0 256 80 h10001.web.example.internal."));
}

TEST_F(DnsZoneTest, AbsoluteWeightsDoNotDependOnOtherInstances) {
  zone_ = DnsZone({.domain = "example.internal", .has_absolute_weights = true}, 1);
  show({web_instance(1, "", 5)});
  for (const char* name : {"_web._tcp.example.internal", "h10001.web.example.internal"}) {
    EXPECT_THAT(ask(name, LDNS_RR_TYPE_SRV),
                ElementsAre("SRV 0 1280 80 h10001.web.example.internal."));
  }
  show({web_instance(1, "", 100), web_instance(2, "", 256)});
  EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_SRV),
              ElementsAre("SRV 0 25600 80 h10001.web.example.internal.",
                          "SRV 0 65535 80 h10002.web.example.internal."));
}

TEST_F(DnsZoneTest, AnAliasIsFollowedByItsAddress) {
  const std::vector<InstancePointer> instances{std::make_shared<const KnownInstance>(
      KnownInstance{.instance = {.service = "web", .id = "c", .address = "c.example.org:82"}})};
  serve(instances);
  zone_.hosts().apply({{nullptr, instances[0]}});
  zone_.hosts().on_lookup(now_, "c.example.org", std::string("10.0.0.8"));
  for (const char* name : {"web.example.internal", "c.web.example.internal"}) {
    EXPECT_THAT(ask(name, LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.8", "CNAME c.example.org."));
    EXPECT_EQ(ttl_seconds_, 0U);
    for (int i = 0; i < 20; ++i) {
      EXPECT_TRUE(
          zone_.answer(query(name, LDNS_RR_TYPE_A), true).ends_with(address_bytes("10.0.0.8")));
    }
    EXPECT_THAT(ask(name, LDNS_RR_TYPE_AAAA), ElementsAre("CNAME c.example.org."));
  }
}

TEST_F(DnsZoneTest, GivesTheAddressOfAHostNameWhileAnInstanceHasIt) {
  const std::string name = "c.example.org";
  const DirectoryView none(0, {}, {});
  HostAddresses& hosts = zone_.hosts();
  hosts.apply(changes(none, *some_services()));
  EXPECT_THAT(hosts.take_lookups(now_), ElementsAre(name));
  EXPECT_THAT(hosts.take_lookups(now_), IsEmpty());
  HostLookups::Answer found{name, std::vector<SocketAddress>(), now_};
  for (const char* ip : {"2001:db8::9", "10.0.0.9", "10.0.0.8"})
    found.addresses->push_back(resolve_host(ip, 0, AI_NUMERICHOST).value().front());
  EXPECT_FALSE(hosts.on_lookup(now_, name, found.lowest_ip()));
  EXPECT_THAT(ask("C.example.org", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.8"));
  EXPECT_THAT(ask(name, LDNS_RR_TYPE_AAAA), IsEmpty());
  EXPECT_THAT(ask("web-api.example.internal", LDNS_RR_TYPE_A),
              ElementsAre("A 10.0.0.1", "A 10.0.0.8"));
  ask("_web-api._tcp.example.internal", LDNS_RR_TYPE_SRV);
  EXPECT_EQ(additional_, 3U);

  EXPECT_FALSE(hosts.on_lookup(now_, name, Error{Errc::unavailable, "no name server"}));
  EXPECT_THAT(ask(name, LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.8"));
  EXPECT_TRUE(hosts.on_lookup(now_, name, Error{Errc::not_found, "no such name"}));
  EXPECT_THAT(ask(name, LDNS_RR_TYPE_A), ElementsAre("refused"));

  hosts.on_lookup(now_, name, std::string("127.0.1.1"));
  EXPECT_THAT(ask(name, LDNS_RR_TYPE_A), ElementsAre("refused")) << "to another machine";
  client_ = address_bytes("127.0.0.1");
  EXPECT_THAT(ask(name, LDNS_RR_TYPE_A), ElementsAre("A 127.0.1.1"));
  hosts.apply(changes(*some_services(), none));
  EXPECT_THAT(hosts.take_lookups(now_ + std::chrono::minutes(1)), IsEmpty());
  EXPECT_THAT(ask(name, LDNS_RR_TYPE_A), ElementsAre("refused"));
}

TEST_F(DnsZoneTest, CostlyQueriesDoNotReachTheLibrary) {
  const std::string plain = query("web-api.example.internal", LDNS_RR_TYPE_A);
  std::string with_text = plain + std::string("\0\0\x10\0\1\0\0\0\0\x10\0", 11);
  with_text.append(0x1000, '\0');
  with_text[11] = 1;
  std::string twice = plain + std::string("\xc0\x0c\0\1\0\1", 6);
  twice[5] = 2;
  for (const std::string& costly : {with_text, twice}) {
    const std::string reply = zone_.answer(costly, true, client_);
    ASSERT_EQ(reply.size(), 12U);
    EXPECT_EQ(reply[3], LDNS_RCODE_FORMERR);
  }
  std::string deep;
  for (int i = 0; i < 118; ++i) deep += "a.";
  deep += "example.internal";
  EXPECT_THAT(ask(deep, LDNS_RR_TYPE_A), ElementsAre("no such name"));
  const std::string reply = zone_.answer(query(deep, LDNS_RR_TYPE_A), true, client_);
  EXPECT_NE(reply.find("example"), reply.rfind("example")) << "it is not compressed";
}

TEST_F(DnsZoneTest, SaysWhatItHasNot) {
  EXPECT_THAT(ask("b.web-api.example.internal", LDNS_RR_TYPE_A), IsEmpty());
  EXPECT_THAT(ask("_tcp.example.internal", LDNS_RR_TYPE_A), IsEmpty())
      << "there are names below it";
  for (const char* name :
       {"e.web-api.example.internal", "db.example.internal", "a.b.web-api.example.internal",
        "_web-api.tcp.example.internal", "_web-api._udp.example.internal"}) {
    EXPECT_THAT(ask(name, LDNS_RR_TYPE_A), ElementsAre("no such name")) << name;
  }
  EXPECT_THAT(ask("example.org", LDNS_RR_TYPE_A), ElementsAre("refused"));
  EXPECT_THAT(ask("internal", LDNS_RR_TYPE_A), ElementsAre("refused"));
}

TEST_F(DnsZoneTest, WhatDoesNotFitIsTruncated) {
  // A record has 16 bytes.
  EXPECT_GT(ask("many.example.internal", LDNS_RR_TYPE_A).size(), 25U) << "as many as fit";
  EXPECT_TRUE(truncated_);
  EXPECT_LE(bytes_, 512U);
  EXPECT_GT(bytes_, 512U - 16U);
  EXPECT_GT(ask("many.example.internal", LDNS_RR_TYPE_A, true, 60'000).size(), 70U);
  EXPECT_TRUE(truncated_) << "larger datagrams get lost in some networks";
  EXPECT_LE(bytes_, 1232U);
  EXPECT_GT(ask("many.example.internal", LDNS_RR_TYPE_SRV).size(), 5U);
  EXPECT_TRUE(truncated_);
  EXPECT_EQ(ask("many.example.internal", LDNS_RR_TYPE_A, false).size(), 100U);
  EXPECT_FALSE(truncated_);
}

TEST_F(DnsZoneTest, AClientGetsAsMuchAsItAnnounces) {
  serve(web_instances(40));
  EXPECT_EQ(ask("_web._tcp.example.internal", LDNS_RR_TYPE_SRV, true, 8192).size(), 40U);
  EXPECT_FALSE(truncated_);
  EXPECT_EQ(additional_, 40U);
  serve(web_instances(5000));
  for (const std::uint16_t bytes : {512, 513, 1232, 4096, 8192}) {
    for (const ldns_rr_type type : {LDNS_RR_TYPE_A, LDNS_RR_TYPE_SRV, LDNS_RR_TYPE_ANY}) {
      ask("WEB.example.internal", type, true, bytes);
      EXPECT_TRUE(truncated_);
      EXPECT_LE(bytes_, bytes);
      EXPECT_GT(bytes_, bytes - 50U);
    }
  }
  EXPECT_GT(ask("web.example.internal", LDNS_RR_TYPE_A, false).size(), 4000U);
  EXPECT_LE(bytes_, 65'535U);
}

TEST_F(DnsZoneTest, ASubsetIsStable) {
  const auto subset = [this] { return ask("web.example.internal", LDNS_RR_TYPE_SRV); };
  std::vector<InstancePointer> instances = web_instances(40);
  serve(instances);
  const std::vector<std::string> first = subset();
  ASSERT_TRUE(truncated_);
  EXPECT_EQ(subset(), first);
  serve(instances, 2);
  EXPECT_EQ(subset(), first) << "from another server";
  for (std::size_t gone = 0; gone < instances.size(); ++gone) {
    std::vector<InstancePointer> fewer = instances;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(gone));
    show(fewer);
    std::vector<std::string> dropped;
    std::ranges::set_difference(first, subset(), std::back_inserter(dropped));
    EXPECT_LE(dropped.size(), 1U);
  }
  show(instances);
  std::set<std::string> used;
  for (int i = 0; i < 100; ++i) {
    client_ = {10, 1, 0, static_cast<char>(i)};
    for (const std::string& record : subset()) used.insert(record);
  }
  EXPECT_EQ(used.size(), 40U) << "all clients together use all instances";
  instances.push_back(web_instance(40, "a", 256));
  show(instances);
  EXPECT_EQ(subset().front(), "SRV 0 16384 80 h10040.web.example.internal.") << "of our zone";
  instances.push_back(web_instance(41, "b", 1));
  show(instances);
  EXPECT_EQ(subset().front(), "SRV 0 65535 80 h10040.web.example.internal.") << "the largest";
}

TEST_F(DnsZoneTest, FollowsChanges) {
  serve({web_instance(1), web_instance(2)});
  EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.1", "A 10.0.0.2"));
  show({web_instance(1, "", 0), web_instance(2), web_instance(3)});
  EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.2", "A 10.0.0.3"));
  now_ += std::chrono::seconds(7);
  show({web_instance(1, "", 0), web_instance(2), web_instance(3)});
  EXPECT_THAT(ask("h10001.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("no such name"));
  EXPECT_THAT(ask("h10002.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.2"));
  show({});
  EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_A), ElementsAre("no such name"));
}

TEST_F(DnsZoneTest, ANameStaysWithItsService) {
  std::vector<std::string> warnings;
  const auto warn = [&warnings](const std::string& line) { warnings.push_back(line); };
  zone_ = DnsZone({.domain = "example.internal", .on_clash = warn}, 1);
  const std::vector<std::string> all{"a-b", "a.b", "a/b"};
  const auto answer_with = [&](const std::vector<int>& running) {
    DirectoryView::Services services;
    for (const int i : running) {
      services[all.at(static_cast<std::size_t>(i))] =
          std::make_shared<const ServiceView>(std::vector{web_instance(i)});
    }
    zone_.show(std::make_shared<const DirectoryView>(9, services, std::vector<std::string>()),
               now_);
    return ask("a-b.example.internal", LDNS_RR_TYPE_A).at(0);
  };
  EXPECT_EQ(answer_with({2}), "A 10.0.0.2");
  EXPECT_EQ(answer_with({1, 2}), "A 10.0.0.2");
  EXPECT_THAT(warnings, ElementsAre(::testing::HasSubstr("a/b and a.b")));
  EXPECT_EQ(answer_with({1}), "no such name");
  EXPECT_EQ(answer_with({1, 2}), "A 10.0.0.2");
  EXPECT_EQ(answer_with({0, 1, 2}), "A 10.0.0.0");
  EXPECT_THAT(ask("h10002.a-b.example.internal", LDNS_RR_TYPE_A), ElementsAre("no such name"));
  EXPECT_EQ(answer_with({}), "no such name");
  EXPECT_EQ(answer_with({1}), "no such name");
  EXPECT_EQ(answer_with({}), "no such name");
  now_ += std::chrono::hours(25);
  EXPECT_EQ(answer_with({1}), "A 10.0.0.1");
}

TEST_F(DnsZoneTest, ANewAdapterGivesANameToTheOlderService) {
  DirectoryView::Services services;
  for (const auto& [name, number] : {std::pair("x.y", 2), {"x_y", 1}}) {
    KnownInstance known = *web_instance(number);
    known.incarnation.create_revision = number;
    services[name] = std::make_shared<const ServiceView>(
        std::vector{std::make_shared<const KnownInstance>(std::move(known))});
  }
  zone_.show(std::make_shared<const DirectoryView>(9, services, std::vector<std::string>()));
  EXPECT_THAT(ask("x-y.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.1"));
}

TEST_F(DnsZoneTest, ATargetOutlastsItsSrvRecord) {
  using enum InstanceStatus;
  const auto no_name = ElementsAre("no such name");
  for (const InstanceStatus status : {draining, down, starting}) {
    SCOPED_TRACE(name_of(status));
    serve({web_instance(1)});
    ASSERT_EQ(ask("_web._tcp.example.internal", LDNS_RR_TYPE_SRV).size(), 1U);
    // The TTL is 2 s, and the grace 5 s more.
    for (const int step_s : {1, 5, 1, 3600}) {
      now_ += std::chrono::seconds(step_s);
      show({changed(web_instance(1), status)});
      EXPECT_THAT(ask("_web._tcp.example.internal", LDNS_RR_TYPE_SRV), no_name);
      if (step_s == 5 || status == draining) {
        EXPECT_THAT(ask("h10001.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.1"));
        EXPECT_THAT(ask("h10001.web.example.internal", LDNS_RR_TYPE_SRV), IsEmpty());
        EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_A), IsEmpty()) << "a name is below it";
      } else if (step_s == 3600) {
        EXPECT_THAT(ask("h10001.web.example.internal", LDNS_RR_TYPE_A), no_name);
        EXPECT_THAT(ask("web.example.internal", LDNS_RR_TYPE_A), no_name);
      }
    }
    show({web_instance(1)});
    EXPECT_THAT(ask("_web._tcp.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.1"));
  }
}

TEST_F(DnsZoneTest, SelectsByTag) {
  using enum InstanceStatus;
  const InstancePointer first = changed(web_instance(1), up, {"Canary", "canary", "v1.2", "a_b"});
  serve({first, changed(web_instance(2), up, {"h10003"}), web_instance(3)});
  for (const std::string tag : {"canary", "v1-2", "a_b", "a-b"}) {
    EXPECT_THAT(ask(tag + ".web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.1"));
  }
  EXPECT_THAT(ask("canary.web.example.internal", LDNS_RR_TYPE_SRV),
              ElementsAre("SRV 1 256 80 h10001.web.example.internal."));
  EXPECT_THAT(ask("h10003.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.3"))
      << "an id outranks a tag";
  show({first, changed(web_instance(2), up, {"canary"})});
  EXPECT_EQ(ask("canary.web.example.internal", LDNS_RR_TYPE_A).size(), 2U);
  show({changed(first, draining, {"canary"}), changed(web_instance(2), up, {"canary"})});
  EXPECT_THAT(ask("canary.web.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.2"));
  show({changed(first, draining, {"canary"}), web_instance(2)});
  EXPECT_THAT(ask("canary.web.example.internal", LDNS_RR_TYPE_SRV), ElementsAre("no such name"));
}

TEST_F(DnsZoneTest, ATagMayStandInPlaceOfTheProtocol) {
  using enum InstanceStatus;
  serve({changed(web_instance(1), up, {"canary", "v1.2", "h10002"}), web_instance(2)});
  for (const std::string tag : {"_canary", "_v1-2", "_h10002"}) {
    EXPECT_THAT(ask("_web." + tag + ".example.internal", LDNS_RR_TYPE_SRV),
                ElementsAre("SRV 1 256 80 h10001.web.example.internal."));
    EXPECT_THAT(ask(tag + ".example.internal", LDNS_RR_TYPE_A), IsEmpty());
  }
  show({changed(web_instance(1), draining, {"canary"}), web_instance(2)});
  for (const std::string name : {"_web._canary", "_web._other", "_db._canary"}) {
    EXPECT_THAT(ask(name + ".example.internal", LDNS_RR_TYPE_SRV), ElementsAre("no such name"));
  }
}

TEST_F(DnsZoneTest, ATagMayKeepItsDots) {
  using enum InstanceStatus;
  const std::vector<std::string> tags{"V1.2.3", "eu.h10002"};
  serve({changed(web_instance(1), up, tags), changed(web_instance(2), down), web_instance(3)});
  const auto addresses = [this](const std::string& name) {
    return ask(name + ".web.example.internal", LDNS_RR_TYPE_A);
  };
  for (const char* name : {"v1.2.3", "V1.2.3", "v1-2-3", "eu.h10002"}) {
    EXPECT_THAT(addresses(name), ElementsAre("A 10.0.0.1")) << name;
  }
  for (const char* name : {"2.3", "3", "h10002"}) {
    EXPECT_THAT(addresses(name), IsEmpty()) << "a name is below " << name;
  }
  for (const char* name : {"v1", "v1.2", "x.v1.2.3", "x.h10001"}) {
    EXPECT_THAT(addresses(name), ElementsAre("no such name")) << name;
  }
  show({changed(web_instance(1), draining, tags), web_instance(3)});
  for (const char* name : {"v1.2.3", "2.3", "3"}) {
    EXPECT_THAT(addresses(name), ElementsAre("no such name")) << name;
  }
}

TEST_F(DnsZoneTest, AHostIsThereOnce) {
  EXPECT_THAT(ask("one-host.example.internal", LDNS_RR_TYPE_A), ElementsAre("A 10.0.0.1"));
  EXPECT_EQ(ask("one-host.example.internal", LDNS_RR_TYPE_SRV).size(), 2U);
}

TEST_F(DnsZoneTest, AnotherVersionOfEdnsIsRefused) {
  const std::string reply =
      zone_.answer(query("many.example.internal", LDNS_RR_TYPE_A, 1232, 1), true);
  ldns_pkt* packet = nullptr;
  ASSERT_EQ(
      ldns_wire2pkt(&packet, reinterpret_cast<const std::uint8_t*>(reply.data()), reply.size()),
      LDNS_STATUS_OK);
  EXPECT_EQ(ldns_pkt_edns_extended_rcode(packet) * 16 + ldns_pkt_get_rcode(packet), 16)
      << "BADVERS";
  EXPECT_EQ(ldns_pkt_edns_version(packet), 0);
  EXPECT_EQ(ldns_pkt_ancount(packet), 0);
  ldns_pkt_free(packet);
}

TEST_F(DnsZoneTest, AnyMessageIsSurvived) {
  Random random(1);
  const std::string good = query("web-api.example.internal", LDNS_RR_TYPE_SRV, 1232);
  int answered = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string bad =
        good.substr(0, random.below(4) == 0 ? random.below(good.size()) : good.size());
    for (std::uint64_t changes = random.below(4); changes > 0 && !bad.empty(); --changes) {
      bad[random.below(bad.size())] = static_cast<char>(random.below(256));
    }
    const std::string reply = zone_.answer(bad, true);
    if (reply.empty()) continue;
    ++answered;
    ASSERT_EQ(reply.substr(0, 2), bad.substr(0, 2)) << "the id";
    ASSERT_NE(reply[2] & 0x80, 0) << "or two servers could answer each other for ever";
  }
  EXPECT_GT(answered, 10'000);
}

TEST(DnsOptions, TakesOnlyADomain) {
  EXPECT_TRUE(DnsOptions{.domain = "a-1.internal"}.check());
  for (const char* domain : {"", ".", "a..b", "a b", "a_b"}) {
    EXPECT_FALSE(DnsOptions{.domain = domain}.check()) << domain;
  }
  EXPECT_FALSE((DnsOptions{.domain = "a", .udp_bytes_max = 511}.check()));
  EXPECT_FALSE((DnsOptions{.domain = "a", .udp_bytes_max = 65'508}.check()));
}

}  // namespace
}  // namespace conclave::dns
