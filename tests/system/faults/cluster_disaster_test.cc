// Disasters: only one member is left and has to form a new cluster, and a member has other data
// than the rest.

#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/lmdb/store.h"
#include "conclave/replica/membership/cluster_start.h"

#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr ConclaveCluster::Timers kTimers{50, 500};

std::size_t members_known_to(ConclaveCluster& cluster, std::size_t index) {
  const auto list = cluster.ask<etcdserverpb::MemberListResponse>(
      index, "/etcdserverpb.Cluster/MemberList", etcdserverpb::MemberListRequest());
  return list ? static_cast<std::size_t>(list->members_size()) : 0;
}

std::int64_t keys_of(ConclaveCluster& cluster, std::size_t index) {
  etcdserverpb::RangeRequest request;
  request.set_key("many/");
  request.set_range_end("many0");
  request.set_count_only(true);
  const auto range =
      cluster.ask<etcdserverpb::RangeResponse>(index, "/etcdserverpb.KV/Range", request);
  return range ? range->count() : -1;
}

TEST(ForceNewCluster, TheMemberThatIsLeftGoesOnWithAllItHasWheneverItIsKilled) {
  ConclaveCluster cluster(3, kTimers);
  ASSERT_TRUE(cluster.wait_until_ready());
  ASSERT_EQ(write_many(cluster.endpoints(), 500), 500);
  ASSERT_TRUE(cluster.wait_until_equal());
  for (std::size_t i = 0; i < cluster.size(); ++i) cluster.kill(i);
  cluster.add_flags({"--force-new-cluster"});
  const auto began = std::chrono::system_clock::now();
  const int count = rounds(6, 60);
  for (int i = 0; i < count; ++i) {
    cluster.start(0);
    std::this_thread::sleep_for(std::chrono::milliseconds(i * 120 / count));
    cluster.kill(0);
  }
  cluster.start(0);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.log(0);
  EXPECT_EQ(keys_of(cluster, 0), 500);
  EXPECT_EQ(members_known_to(cluster, 0), 1U);
  EXPECT_TRUE(cluster.says(0, "the other members are given up"));
  const auto status = cluster.status(0);
  ASSERT_TRUE(status);
  const std::chrono::system_clock::time_point revision_as_time(
      std::chrono::microseconds(status->header().revision()));
  EXPECT_GT(revision_as_time, began) << "a fence could come back";
  EXPECT_LT(revision_as_time, std::chrono::system_clock::now()) << "a restore would lower fences";

  // The operator leaves the flag in the unit file, and the cluster grows again.
  const auto added = cluster.add(/*learner=*/false);
  ASSERT_TRUE(added) << added.error().message;
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  cluster.kill(0);
  cluster.start(0);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  EXPECT_EQ(members_known_to(cluster, 0), 2U) << "who came since was given up, too";
  EXPECT_TRUE(cluster.says(0, "changes nothing now"));
}

TEST(ForceNewCluster, HasNoEffectOnANewMember) {
  ConclaveCluster cluster(3, kTimers, nullptr, ConclaveCluster::Start::later);
  cluster.add_flags({"--force-new-cluster"});
  for (std::size_t i = 0; i < cluster.size(); ++i) cluster.start(i);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  EXPECT_EQ(members_known_to(cluster, 0), 3U);
  cluster.kill(0);
  cluster.start(0);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  EXPECT_EQ(members_known_to(cluster, 0), 3U);
}

class DifferentData : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.wait_until_ready());
    ASSERT_EQ(write_many(cluster_.endpoints(), 100), 100);
    ASSERT_TRUE(cluster_.wait_until_equal());
    ASSERT_EQ(cluster_.terminate(kVictim), 0);
    change_a_value();
  }
  // Changes a value like broken memory would, unnoticed: the record's checksum is right.
  void change_a_value() {
    auto store = lmdb::Store::open(cluster_.data_dir(kVictim) / "store", {});
    ASSERT_TRUE(store) << store.error().message;
    mvcc::Batch batch;
    ASSERT_TRUE((*store)->scan(
        mvcc::Table::records, "", "", [&](std::string_view key, std::string_view value) {
          mvccpb::KeyValue record;
          EXPECT_TRUE(record.ParseFromString(std::string(value)));
          record.set_value("another");
          batch.writes.push_back(
              {mvcc::Table::records, std::string(key), record.SerializeAsString()});
          return false;
        }));
    ASSERT_EQ(batch.writes.size(), 1U);
    ASSERT_TRUE((*store)->commit(batch));
    ASSERT_TRUE((*store)->sync());
  }

  static constexpr std::size_t kVictim = 1;
  ConclaveCluster cluster_{3, kTimers};
};

TEST_F(DifferentData, RaiseTheAlarmForTheMemberThatHasThem) {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (i != kVictim) cluster_.kill(i);
  }
  cluster_.add_flags({"--corrupt-check-time=1s"});
  for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.start(i);
  ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  const auto victim = cluster_.status(kVictim);
  ASSERT_TRUE(victim);
  etcdserverpb::AlarmResponse raised;
  ASSERT_TRUE(wait_until([&] {
    const auto alarms = cluster_.ask<etcdserverpb::AlarmResponse>(
        0, "/etcdserverpb.Maintenance/Alarm", etcdserverpb::AlarmRequest());
    if (alarms) raised = *alarms;
    return raised.alarms_size() > 0;
  })) << cluster_.recent_output();
  ASSERT_EQ(raised.alarms_size(), 1);
  EXPECT_EQ(raised.alarms(0).alarm(), etcdserverpb::CORRUPT);
  EXPECT_EQ(raised.alarms(0).memberid(), victim->header().member_id());
  EXPECT_FALSE(cluster_.client().put("any", "value"));
}

TEST_F(DifferentData, EndAStartThatComparesThem) {
  cluster_.add_flags({"--initial-corrupt-check"});
  cluster_.start(kVictim);
  ASSERT_TRUE(wait_until([&] { return cluster_.ended(kVictim).has_value(); }))
      << cluster_.log(kVictim);
  EXPECT_TRUE(cluster_.says(kVictim, "the data of this member differ from those of 2 others"))
      << cluster_.log(kVictim);
  const std::string log = cluster_.log(kVictim);
  const std::string ready = "ready to serve client requests";
  EXPECT_EQ(log.find(ready), log.rfind(ready)) << "it served at its second start, too\n" << log;
  // A member with the right data starts, although the other one is still wrong.
  cluster_.kill(0);
  cluster_.start(0);
  ASSERT_TRUE(wait_until([&] { return cluster_.read(0, false, 1s).has_value(); }))
      << cluster_.log(0);
}

}  // namespace
}  // namespace conclave::test
