#include "conclave/semaphore/admission.h"

#include <gtest/gtest.h>

#include "conclave/semaphore/holder_table.h"

namespace conclave::semaphore {
namespace {

Holder holder(const std::string& run, const std::string& zone, std::int64_t weight) {
  Holder holder;
  holder.run = run;
  holder.zone = zone;
  holder.weight = weight;
  return holder;
}

KeyValue stored(const std::string& name, std::int64_t weight, std::int64_t slot,
                std::int64_t create_revision = 1) {
  return {.key = Keys("s").holders + name,
          .value = Holder{.weight = weight, .slot = slot}.encode(),
          .create_revision = create_revision};
}

TEST(Admission, CountsWeightsAndZones) {
  const Keys keys("s");
  const StoredLimit limit{.limit = {.total = {4}, .zone = Share{2}}};
  const HolderTable holders(keys, 1, {stored("x/a", 2, 0), stored("/b", 1, 1)});
  const auto in_zone = [&](const char* zone) { return holders.usage(keys.zone_holders(zone)); };
  EXPECT_TRUE(admits(limit, holders.usage(""), {.weight = 1}));
  EXPECT_FALSE(admits(limit, holders.usage(""), {.weight = 2}));
  EXPECT_FALSE(zone_has_room(limit, in_zone("x"), {.weight = 1, .zone = "x"}));
  EXPECT_TRUE(zone_has_room(limit, in_zone("y"), {.weight = 2, .zone = "y"}));
  EXPECT_TRUE(zone_has_room(limit, holders.usage(""), {.weight = 3})) << "no zone, no cap";
}

TEST(Admission, GivesTheLowestFreeSlot) {
  const auto lowest_beside = [](std::int64_t slot) {
    const HolderTable holders(Keys("s"), 1, {stored("/a", 1, slot), stored("/b", 1, 0)});
    return holders.usage("").free_slots.at(0);
  };
  EXPECT_EQ(lowest_beside(2), 1);
  EXPECT_EQ(lowest_beside(1), 2);
  EXPECT_EQ(lowest_beside(-7), 1);
  EXPECT_EQ(lowest_beside(1'000'000), 1);
}

TEST(HolderTable, AppliesADeletionWhenItReachesItsRevision) {
  HolderTable holders(Keys("s"), 1, {stored("/a", 1, 0), stored("/back", 2, 1)});
  for (const char* name : {"/a", "/back", "/brief"}) {
    holders.note_deletion(
        {Event::Type::erase, {.key = Keys("s").holders + name, .mod_revision = 5}, {}});
  }
  holders.advance(4, {stored("/brief", 4, 2, 3)});
  EXPECT_EQ(holders.usage("").weight, 7);
  holders.advance(6, {stored("/back", 2, 1, 6)});
  EXPECT_EQ(holders.usage("").weight, 2) << "this key was created again after its deletion";
}

TEST(Admission, CountsEachFailureOnce) {
  Picture picture;
  picture.holders = {holder("alive", "", 1), holder("late", "", 1)};
  picture.holders[1].deadline_ms = 100;
  picture.runs = {
      {.id = "alive"},
      {.id = "late"},
      {.id = "dead"},
      {.id = "broken", .state = semaphore::Run::State::failed, .reason = "exit status 1"},
      {.id = "known", .counted = true}};
  EXPECT_EQ(uncounted_failures(picture, 99).size(), 2U);
  EXPECT_EQ(next_deadline_ms(picture, 99), 100);
  const auto failures = uncounted_failures(picture, 100);
  ASSERT_EQ(failures.size(), 3U);
  EXPECT_EQ(failures[0].reason, "past its deadline");
  EXPECT_EQ(failures[1].reason, "its holder died");
  EXPECT_EQ(failures[2].reason, "exit status 1");
  EXPECT_EQ(next_deadline_ms(picture, 100), std::nullopt);
  picture.runs = failures;
  EXPECT_TRUE(uncounted_failures(picture, 100).empty());
}

TEST(Admission, FreezesWhenTheBudgetIsSpent) {
  StoredLimit limit{.limit = {.failure_budget = 3}, .failures = 1};
  limit = with_failures(limit, {{.id = "a"}});
  EXPECT_FALSE(limit.frozen);
  limit = with_failures(limit, {{.id = "b"}});
  EXPECT_TRUE(limit.frozen);
  EXPECT_EQ(limit.reason, "3 have failed, the last one b");
}

TEST(Admission, PercentagesAreOfTheFleet) {
  const SemaphoreLimit limit{.total = {10, true}, .zone = Share{1, true}, .fleet = 65};
  ASSERT_TRUE(limit.check());
  EXPECT_EQ(limit.total_weight(), 6);
  EXPECT_EQ(limit.zone_weight(), 1) << "one at least";
  EXPECT_EQ(limit.text(), "6 (10% of 65), 1 (1% of 65) in each zone");
  EXPECT_EQ((SemaphoreLimit{.total = {10, true}}.check().error().message),
            "limit 10% needs --fleet, which says how many 100% are");
  EXPECT_EQ(Share::parse("limit", "3x").error().message,
            "limit must be a number or a percentage, as in 3 or 10%");
}

}  // namespace
}  // namespace conclave::semaphore
