#include "conclave/registry/following/directory_state.h"

#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::registry {
namespace {

using namespace std::chrono_literals;

// A registry in which one thing happens after the other, a second apart.
class Story {
 public:
  explicit Story(KeepRule rule = {.percent = 50, .keep_for = 60s}) : state_(rule) {}

  void says(const std::string& id, InstanceStatus status = InstanceStatus::up,
            const std::string& address = "", const std::string& service = "web") {
    Event event;
    event.kv = {.key = instance_key(service, id), .mod_revision = ++revision_};
    const Instance instance{.service = service,
                            .id = id,
                            .address = address.empty() ? id + ":80" : address,
                            .status = status};
    event.kv.value = encode(instance, {.nonce = std::hash<std::string>()(id)});
    apply(event);
  }
  void admin_says(const std::string& address) {
    says(address, InstanceStatus::up, address, "admin");
  }
  void vanishes(const std::string& id, const std::string& service = "web") {
    erase(instance_key(service, id));
  }
  void restores(const std::vector<KeyValue>& backup) {
    state_.keep_missing_until(now_ + 10s);
    state_.load(now_, revision_ += 1000, backup);
  }
  void decides(const std::string& id, const std::string& value) {
    Event event;
    event.kv = {.key = override_key("web", id), .value = value, .mod_revision = ++revision_};
    apply(event);
  }
  void undecides(const std::string& id) { erase(override_key("web", id)); }
  void pass(Duration time) {
    now_ += time;
    state_.expire(now_);
  }

  // Who gets requests: "a b (c)", where c is missing.
  std::string available() {
    std::string text;
    for (const InstancePointer& known : state_.view()->service("web")->available()) {
      if (!text.empty()) text += " ";
      text += known->missing ? "(" + known->instance.id + ")" : known->instance.id;
    }
    return text;
  }

  DirectoryState& state() { return state_; }
  Instant now() const { return now_; }

 private:
  void erase(const std::string& key) {
    Event event;
    event.type = Event::Type::erase;
    event.kv = {.key = key, .mod_revision = ++revision_};
    apply(event);
  }
  void apply(const Event& event) {
    now_ += 1s;
    state_.apply(now_, revision_, {event});
  }

  Instant now_{1h};
  std::int64_t revision_ = 1;
  DirectoryState state_;
};

TEST(DirectoryState, ADeadMinorityIsGoneAtOnce) {
  Story story;
  for (const char* id : {"a", "b", "c"}) story.says(id);
  story.vanishes("b");
  EXPECT_EQ(story.available(), "a c");
}

TEST(DirectoryState, AnInstanceHasTheRevisionOfItsLastWriteHoweverItWasRead) {
  Story story;
  story.decides("a", "weight=5\n");
  story.says("a");
  story.says("b");
  story.decides("b", "weight=5\n");
  DirectoryState loaded({});
  loaded.load(story.now(), story.state().revision(), story.state().sorted_keys());
  for (DirectoryState* state : {&story.state(), &loaded}) {
    const auto web = state->view()->service("web");
    EXPECT_EQ(web->find("a")->revision, story.state().revision() - 2);
    EXPECT_EQ(web->find("b")->revision, story.state().revision());
  }
}

TEST(DirectoryState, WhenMostVanishAllAreKeptForAWhile) {
  Story story;
  for (const char* id : {"a", "b", "c", "d"}) story.says(id);
  story.vanishes("a");
  EXPECT_EQ(story.available(), "b c d");
  story.vanishes("b");
  EXPECT_EQ(story.available(), "(a) (b) c d") << "half of them";
  story.vanishes("c");
  story.vanishes("d");
  EXPECT_EQ(story.available(), "(a) (b) (c) (d)");
  EXPECT_EQ(story.state().next_expiry(), story.now() + 57s);
  story.pass(58s);
  EXPECT_EQ(story.available(), "(c) (d)");
  story.pass(10s);
  EXPECT_EQ(story.available(), "");
  EXPECT_EQ(story.state().next_expiry(), Instant::max());
}

TEST(DirectoryState, WhoWasDroppedMoreThanATtlAgoStaysOut) {
  for (const Duration pause : {5s, 15s}) {
    Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
    for (const char* id : {"a", "b", "c", "d"}) story.says(id);
    story.vanishes("a");
    EXPECT_EQ(story.available(), "b c d");
    story.pass(pause);
    for (const char* id : {"b", "c"}) story.vanishes(id);
    const std::string first = pause == 5s ? "(a) " : "";
    EXPECT_EQ(story.available(), first + "(b) (c) d");
    story.pass(20s);
    story.vanishes("d");
    EXPECT_EQ(story.available(), first + "(b) (c) (d)");
    story.says("a");
    EXPECT_EQ(story.available(), "a (b) (c) (d)");
  }
}

TEST(DirectoryState, TheLastResortRevivesNobodyWhoWasDroppedLongAgo) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c"}) story.says(id);
  story.says("a", InstanceStatus::draining);
  story.vanishes("b");
  EXPECT_EQ(story.available(), "c");
  story.pass(15s);
  story.vanishes("c");
  EXPECT_EQ(story.available(), "(c)");
}

constexpr KeepRule kOfLibrary{.percent = 50, .min = 3, .keep_for = 60s, .needs_empty_list = true};

TEST(DirectoryState, ALibraryKeepsMissingInstancesOnlyInsteadOfAnEmptyList) {
  Story story(kOfLibrary);
  for (const char* id : {"a", "b", "c", "d", "e", "f"}) story.says(id);
  for (const char* id : {"a", "b", "c"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "d e f");
  story.pass(15s);
  for (const char* id : {"d", "e"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "f");
  story.vanishes("f");
  EXPECT_EQ(story.available(), "(d) (e) (f)");
  story.says("g");
  EXPECT_EQ(story.available(), "g");
}

TEST(DirectoryState, AfterAnOutageALibraryKeepsTheOthersBesideTheFirstThatIsBack) {
  Story story(kOfLibrary);
  for (const char* id : {"a", "b", "c"}) story.says(id);
  story.state().keep_missing_until(story.now() + 10s);
  for (const char* id : {"a", "b", "c"}) story.vanishes(id);
  story.says("b");
  EXPECT_EQ(story.available(), "(a) b (c)");
  story.pass(60s);
  EXPECT_EQ(story.available(), "b");
}

TEST(DirectoryState, AFewThatVanishHaveDied) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c"}) story.says(id);
  story.vanishes("a");
  story.vanishes("b");
  EXPECT_EQ(story.available(), "c");
  story.vanishes("c");
  EXPECT_EQ(story.available(), "(a) (b) (c)");
}

TEST(DirectoryState, TheLastOfALargerServiceAreKeptUntilAnotherIsUp) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c"}) story.says(id);
  story.says("a", InstanceStatus::draining);
  story.vanishes("a");
  story.pass(1h);
  story.vanishes("b");
  EXPECT_EQ(story.available(), "c");
  story.vanishes("c");
  EXPECT_EQ(story.available(), "(b) (c)");
  EXPECT_TRUE(story.state().shows_missing("web"));
  story.says("d", InstanceStatus::starting);
  EXPECT_EQ(story.available(), "(b) (c)");
  story.says("d");
  EXPECT_EQ(story.available(), "d");
  story.says("d", InstanceStatus::draining);
  EXPECT_EQ(story.available(), "") << "the last one has left in order";
  story.pass(60s);
  story.says("d");
  story.vanishes("d");
  EXPECT_EQ(story.available(), "") << "the only instance of a service that was scaled down";
}

TEST(DirectoryState, ASingleInstanceIsKeptWhileTheOthersAreDrained) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c"}) story.says(id);
  for (const char* id : {"a", "b"}) {
    story.decides(id, encode(InstanceOverride{.status = InstanceStatus::draining}));
    story.vanishes(id);
  }
  story.vanishes("c");
  EXPECT_EQ(story.available(), "(c)");
  story.pass(60s);
  EXPECT_EQ(story.available(), "");
}

TEST(DirectoryState, AnOverrideTellsOfAnAbsenceThatBeganEarlier) {
  for (const bool is_planned : {false, true}) {
    Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
    if (is_planned) story.decides("a", encode(InstanceOverride{.status = InstanceStatus::down}));
    for (const char* id : {"b", "c"}) story.says(id);
    for (const char* id : {"b", "c"}) story.vanishes(id);
    EXPECT_EQ(story.available(), is_planned ? "(b) (c)" : "");
  }
}

TEST(DirectoryState, AFormerPrimaryLeavesHoweverManyWereDrainedBeforeIt) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c"}) {
    story.says(id);
    story.decides(id, encode(InstanceOverride{.status = InstanceStatus::draining}));
    story.vanishes(id);
  }
  story.says("d");
  story.vanishes("d");
  EXPECT_EQ(story.available(), "");
}

TEST(DirectoryState, WhoSaysThatItLeavesIsNotMissing) {
  Story story;
  for (const char* id : {"a", "b"}) story.says(id);
  for (const char* id : {"a", "b"}) {
    story.says(id, InstanceStatus::draining);
    story.vanishes(id);
  }
  EXPECT_EQ(story.available(), "");
  EXPECT_EQ(story.state().next_expiry(), Instant::max());
}

TEST(DirectoryState, WhoLeavesTwiceDoesNotHideTheMissing) {
  Story story;
  for (const char* id : {"a", "b"}) story.says(id);
  story.vanishes("b");
  for (int i = 0; i < 3; ++i) {
    story.says("a", InstanceStatus::draining);
    EXPECT_EQ(story.available(), "(b)");
    story.says("a");
    EXPECT_EQ(story.available(), "a (b)");
  }
}

TEST(DirectoryState, EachOfTheMissingIsKeptUntilItIsBack) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c", "d"}) story.says(id);
  for (const char* id : {"a", "b", "c", "d"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(a) (b) (c) (d)");
  story.says("a", InstanceStatus::starting);
  story.says("b", InstanceStatus::starting);
  EXPECT_EQ(story.available(), "(c) (d)");
  story.says("a");
  story.says("b");
  story.says("c");
  EXPECT_EQ(story.available(), "a b c (d)");
  story.pass(60s);
  EXPECT_EQ(story.available(), "a b c");
}

TEST(DirectoryState, WhileTheStoreIsInDoubtNoneHasDied) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c", "d"}) story.says(id);
  story.state().keep_missing_until(story.now() + 5s);
  story.vanishes("a");
  EXPECT_EQ(story.available(), "(a) b c d");
  story.pass(10s);
  story.vanishes("b");
  EXPECT_EQ(story.available(), "(a) c d") << "that one has died";
}

TEST(DirectoryState, ARestoreTakesNobodyOut) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  story.says("a", InstanceStatus::starting);
  story.says("b");
  const std::vector<KeyValue> backup = story.state().sorted_keys();
  for (const char* id : {"a", "c"}) story.says(id);
  story.state().keep_missing_until(story.now() + 5s);
  story.state().load(story.now(), 3, backup);
  EXPECT_EQ(story.available(), "(a) b (c)") << "the backup has a as starting, and has not c";
  story.says("c");
  EXPECT_EQ(story.available(), "(a) b c");
  story.pass(60s);
  EXPECT_EQ(story.available(), "b c");
  EXPECT_EQ(story.state().view()->service("web")->find("a")->instance.status,
            InstanceStatus::starting);
}

TEST(DirectoryState, ThousandsVanishAndReturnOrExpire) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 24h});
  const auto count = [&] { return story.state().view()->service("web")->available().size(); };
  for (int i = 0; i < 3000; ++i) story.says("h" + std::to_string(i));
  for (int i = 0; i < 3000; ++i) story.vanishes("h" + std::to_string(i));
  EXPECT_EQ(count(), 3000U);
  for (int i = 0; i < 3000; i += 2) story.says("h" + std::to_string(i));
  EXPECT_EQ(count(), 3000U);
  story.pass(24h);
  EXPECT_EQ(count(), 1500U);
  EXPECT_EQ(story.state().next_expiry(), Instant::max());
}

TEST(DirectoryState, ASuccessorTakesThePlaceOfTheMissing) {
  Story story;
  for (const char* id : {"a", "b", "c", "d"}) story.says(id);
  for (const char* id : {"a", "b", "c", "d"}) story.vanishes(id);
  story.says("a");                              // the same id
  story.says("e", InstanceStatus::up, "b:80");  // the same address
  EXPECT_EQ(story.available(), "a (c) (d) e");
}

// The old keys are those of a restored backup, or of a machine that has restarted within its TTL.
TEST(DirectoryState, ADrainAlsoTakesOutTheMissingAtItsAddress) {
  Story story;
  for (const char* id : {"a", "b", "c"}) story.says(id);
  story.says("d", InstanceStatus::up, "a:80");
  story.says("e", InstanceStatus::starting, "b:80");
  for (const char* id : {"a", "b", "c"}) story.vanishes(id);
  for (const char* id : {"d", "e"}) story.decides(id, encode(InstanceOverride{.weight = 5}));
  EXPECT_EQ(story.available(), "(a) (b) (c) d");
  story.decides("d", encode(InstanceOverride{.status = InstanceStatus::draining}));
  EXPECT_EQ(story.available(), "(b) (c)");
  story.decides("e", encode(InstanceOverride{.status = InstanceStatus::draining}));
  EXPECT_EQ(story.available(), "(c)");
}

TEST(DirectoryState, NothingGoesMissingAtAnAddressWhileItIsDrained) {
  Story story;
  for (const char* id : {"a", "b"}) story.says(id);
  story.says("c", InstanceStatus::up, "a:80");
  story.says("d", InstanceStatus::up, "b:80");
  for (const char* id : {"c", "d"}) story.decides(id, encode(InstanceOverride{.weight = 0}));
  story.undecides("d");
  for (const char* id : {"a", "b", "d"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(b) (d)");
}

TEST(DirectoryState, WorkersThatShareAPortAreAllKept) {
  Story story(KeepRule{.percent = 50, .min = 3, .keep_for = 60s});
  for (const char* id : {"a", "b", "c"}) story.says(id, InstanceStatus::up, "host:80");
  for (const char* id : {"a", "b", "c"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(a) (b) (c)");
}

TEST(DirectoryState, AnotherServiceTakesTheAddressOfTheMissing) {
  Story story;
  for (const char* id : {"a", "b", "c", "d"}) story.says(id);
  story.admin_says("a:80");  // while the dead instance's lease lasts
  for (const char* id : {"a", "b", "c", "d"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(b) (c) (d)");
  story.admin_says("b:80");
  EXPECT_EQ(story.available(), "(c) (d)");
}

TEST(DirectoryState, ALaterArrivalDoesNotHideThatAnotherServiceHasTheAddress) {
  Story story;
  for (const char* id : {"a", "b", "c", "d"}) story.says(id);
  story.admin_says("a:80");
  story.says("cannot-bind", InstanceStatus::draining, "a:80");
  for (const char* id : {"cannot-bind", "a", "b", "c", "d"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(b) (c) (d)");
}

TEST(DirectoryState, AProcessMayServeTwoServices) {
  Story story;
  story.admin_says("a:80");
  for (const char* id : {"a", "b"}) story.says(id);
  story.admin_says("b:80");
  story.pass(1min);
  story.says("c");
  for (const char* id : {"a", "b"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(a) (b) c");
  story.admin_says("c:80");
  story.pass(1min);
  story.restores({});
  story.admin_says("c:80");
  EXPECT_EQ(story.available(), "(c)") << "both return after a wipe";
}

TEST(DirectoryState, ABackupDoesNotReviveWhoHasLeft) {
  Story story;
  for (const char* id : {"a", "b"}) story.says(id);
  const std::vector<KeyValue> backup = story.state().sorted_keys();
  story.says("b", InstanceStatus::draining);
  story.vanishes("b");
  story.restores(backup);
  EXPECT_EQ(story.available(), "a");
  EXPECT_EQ(story.state().sorted_keys(), backup);
  story.vanishes("b");
  EXPECT_EQ(story.available(), "a");
  story.pass(1min);
  EXPECT_EQ(story.available(), "a");
}

TEST(DirectoryState, WhoIsKnownOnlyFromABackupEndsWithItsLease) {
  Story earlier;
  for (const char* id : {"a", "b"}) earlier.says(id);
  Story story;
  for (int i = 0; i < 3; ++i) story.says("a");
  story.restores(earlier.state().sorted_keys());
  EXPECT_EQ(story.available(), "a b");
  for (const char* id : {"a", "b"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(a)");
}

TEST(DirectoryState, WhoHasLongOutlivedAWipeIsKeptLikeAnyOther) {
  Story wiped;
  for (const char* id : {"a", "b"}) wiped.says(id);
  Story story;
  for (int i = 0; i < 3; ++i) story.says("a");
  story.restores(wiped.state().sorted_keys());
  story.pass(10min);
  for (const char* id : {"a", "b"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "(a) (b)");
}

TEST(DirectoryState, AnOperatorsWordComesFirst) {
  Story story;
  for (const char* id : {"a", "b"}) story.says(id);
  story.decides("a", "status=down\n");
  EXPECT_EQ(story.available(), "b");
  story.says("a");
  EXPECT_EQ(story.available(), "b");
  story.vanishes("a");
  story.says("a");
  EXPECT_EQ(story.available(), "b") << "also after a restart";
  story.undecides("a");
  EXPECT_EQ(story.available(), "a b");
}

TEST(DirectoryState, WhatCannotBeReadIsNamedAndLeftOut) {
  Story story;
  story.says("a");
  story.decides("a", "status=dwon\n");
  EXPECT_EQ(story.available(), "a");
  const auto view = story.state().view();
  ASSERT_EQ(view->unreadable().size(), 1U);
  EXPECT_NE(view->unreadable()[0].find("dwon"), std::string::npos);
  story.undecides("a");
  EXPECT_TRUE(story.state().view()->unreadable().empty());
}

TEST(DirectoryState, AViewMergesAllChangesSinceTheLast) {
  Story story;
  for (const char* id : {"b", "d", "f", "h"}) story.says(id);
  EXPECT_EQ(story.available(), "b d f h");
  for (const char* id : {"i", "a", "e", "c", "f"}) story.says(id);
  for (const char* id : {"c", "d"}) story.vanishes(id);
  EXPECT_EQ(story.available(), "a b e f h i");
}

TEST(ServiceView, AZoneHasItsAvailableInstancesOnly) {
  const auto in = [](const char* zone, InstanceStatus status = InstanceStatus::up) {
    return std::make_shared<const KnownInstance>(KnownInstance{{.status = status, .zone = zone}});
  };
  const ServiceView one_zone({in("west", InstanceStatus::down), in("east"), in("east")});
  EXPECT_EQ(one_zone.available_in("east").size(), 2U);
  EXPECT_TRUE(one_zone.available_in("west").empty());
  const ServiceView two_zones({in("west"), in("east"), in("east")});
  EXPECT_EQ(two_zones.available().size(), 3U);
  EXPECT_EQ(two_zones.available_in("west").size(), 1U);
  EXPECT_TRUE(ServiceView({in("west", InstanceStatus::down)}).available_in("west").empty());
}

TEST(DirectoryState, ViewsShareWhatHasNotChanged) {
  Story story;
  for (const char* id : {"a", "b"}) story.says(id);
  const auto before = story.state().view();
  story.says("c");
  story.says("a", InstanceStatus::draining);
  const auto after = story.state().view();
  EXPECT_EQ(before->service("web")->find("b"), after->service("web")->find("b"));
  const std::vector<InstanceChange> found = changes(*before, *after);
  ASSERT_EQ(found.size(), 2U);
  EXPECT_EQ(found[0].after->instance.status, InstanceStatus::draining);
  EXPECT_EQ(found[1].before, nullptr);
  EXPECT_EQ(found[1].after->instance.id, "c");
  EXPECT_TRUE(changes(*after, *after).empty());
  EXPECT_TRUE(after->service("nobody")->instances().empty());
}

}  // namespace
}  // namespace conclave::registry
