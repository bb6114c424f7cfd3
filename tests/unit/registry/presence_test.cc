#include "conclave/registry/presence.h"

#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/random.h"

namespace conclave::registry {
namespace {

constexpr std::uint64_t kCluster = 0xc1;
constexpr LeaseId kRecordLease = 0x1ea5e;

class CensusOfKeys : public ::testing::Test {
 protected:
  void put(const std::string& key, const std::string& value, LeaseId lease = 0) {
    keys_[key] = {.key = key, .value = value, .mod_revision = ++revision_, .lease = lease};
  }
  void add_instance(const std::string& id, InstanceStatus status = InstanceStatus::up) {
    put(instance_key("web", id), encode({.address = "h:80", .status = status}, {}));
  }
  void add_record(const std::string& id, std::int64_t size, const Origin& origin = {}) {
    const Presence presence{encode_location({.address = "10.0.0.7:80"}, origin), size};
    put(presence_key("web", id), presence.encode(kCluster, kRecordLease), kRecordLease);
  }
  std::string lost(std::uint64_t cluster = kCluster) const {
    std::vector<const KeyValue*> all;
    all.reserve(keys_.size());
    for (const auto& [key, kv] : keys_) all.push_back(&kv);
    std::string text;
    for (const LostInstance& one : Census(all, cluster).lost())
      text += one.instance.id + "@" + one.host + " ";
    return text;
  }

  std::map<std::string, KeyValue> keys_;
  std::int64_t revision_ = 0;
};

TEST_F(CensusOfKeys, NamesTheHostOnlyIfTheInstanceRanThere) {
  add_record("here", 2, {.has_address = true, .host = "web-3"});
  add_record("there", 2, {.host = "web-3"});
  EXPECT_EQ(lost(), "here@web-3 there@10.0.0.7 ");
}

TEST(AnInstancesHost, IsNoMarkOfADrain) {
  const KeyValue kv{.value = encode({.address = "h:80"}, {}, {.host = "web-3"})};
  EXPECT_EQ(origin_of(kv).host, "web-3");
  EXPECT_EQ(host_mark_of(kv).host, "");
}

TEST_F(CensusOfKeys, ADrainingInstanceReplacesNobody) {
  add_record("a", 1);
  add_instance("b", InstanceStatus::draining);
  EXPECT_EQ(lost(), "a@10.0.0.7 ");
  add_instance("b", InstanceStatus::starting);
  EXPECT_EQ(lost(), "");
}

TEST_F(CensusOfKeys, AnInstanceThatHasNotCountedIsLostWhateverTheSize) {
  add_record("a", 0);
  add_instance("b");
  EXPECT_EQ(lost(), "a@10.0.0.7 ");
}

TEST_F(CensusOfKeys, AnInstanceThatWasTakenOutIsNotLost) {
  add_record("a", 1);
  put(override_key("web", "a"), "weight=5\n");
  EXPECT_EQ(lost(), "a@10.0.0.7 ");
  put(override_key("web", "a"), "status=draining\n");
  EXPECT_EQ(lost(), "");
}

TEST_F(CensusOfKeys, ARecordFromABackupOrAMirrorDoesNotCount) {
  add_record("a", 1);
  EXPECT_EQ(lost(kCluster + 1), "");
  keys_.begin()->second.lease = kRecordLease + 1;
  EXPECT_EQ(lost(), "");
}

TEST_F(CensusOfKeys, AnyIdSurvivesAndNoValueDoesHarm) {
  const std::vector<std::string> pieces{"/", "+", "%", "+seen:", "override", "a", "=", "\\", " "};
  Random random(7);
  for (int round = 0; round < 300; ++round) {
    std::string id;
    for (std::uint64_t more = 1 + random.below(5); more > 0; --more)
      id += pieces[random.below(pieces.size())];
    EXPECT_FALSE(parse_key(presence_key("web", id))) << id;
    EXPECT_FALSE(parse_presence_key(override_key(id, id))) << id;
    keys_.clear();
    add_record(id, 1);
    ASSERT_EQ(lost(), id + "@10.0.0.7 ");
    // Release 0.11 reads the record as an override, which must be no drain of a host.
    KeyValue& record = keys_.begin()->second;
    EXPECT_TRUE(gets_requests({}, decode_override(record).value()));
    EXPECT_EQ(host_mark_of(record).host, "");
    record.value[random.below(record.value.size())] = static_cast<char>(random.next());
    EXPECT_TRUE(lost().empty() || lost().starts_with(id + "@"));
  }
}

TEST(Census, CountsNoInstanceWhoseRecordBeginsWithDraining) {
  const KeyValue draining{.key = "+svc/web/a/instance", .value = "status=draining\naddress=a:1\n"};
  const KeyValue up{.key = "+svc/web/b/instance", .value = "address=b:1\nzone=draining\n"};
  const KeyValue* const keys[] = {&draining, &up};
  EXPECT_EQ(registry::Census(keys, 1).size, 1);
}

}  // namespace
}  // namespace conclave::registry
