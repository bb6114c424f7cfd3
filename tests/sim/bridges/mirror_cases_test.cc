// Single schedules of a mirror, each with the one right result.

#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/bridges/mirror_rig.h"
#include "tests/sim/recipes/store_faults.h"
#include "tests/support/fresh_directory.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class MirrorCase : public ::testing::Test {
 protected:
  void put_abc() {
    for (const char* name : {"a", "b", "c"}) source_.put(name, "1");
  }
  void compact() {
    source_.advance(2);
    source_.store().compact(source_.store().revision());
  }

  void put_others(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string name = "other-" + std::to_string(i);
      target_.put(name, others_[name] = "mine");
    }
  }
  Texts with_others(Texts texts) const {
    texts.insert(others_.begin(), others_.end());
    return texts;
  }

  Texts others_;
  const Texts abc_{{"a", "1"}, {"b", "1"}, {"c", "1"}};
  MirrorRig rig_;
  MirrorSide& source_ = rig_.source;
  MirrorSide& target_ = rig_.target;
};

// To a cluster and to a directory.
class MirrorCaseOfBoth : public MirrorCase, public ::testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    if (GetParam()) rig_.directory = folder_.path();
  }
  void put_in_copy(const std::string& name, const std::string& value) {
    if (!GetParam()) return target_.put(name, value);
    std::ofstream(rig_.directory / name) << value;
  }
  // As the first release has left it.
  void copy_without_record() {
    const std::string state = "cluster=1\nprefix=p/\nrevision=4\n";
    for (const auto& [name, value] : abc_) put_in_copy(name, value);
    if (GetParam()) {
      put_in_copy("%names", "a\nb\nc\n");
      return put_in_copy("%state", state);
    }
    Txn txn;
    txn.success.emplace_back(Put{.key = "+mirror/p%2f", .value = state + "writer=5f-2\n"});
    ASSERT_TRUE(target_.store().txn(txn));
  }

  const test::FreshDirectory folder_ = test::FreshDirectory::in_memory();
};
INSTANTIATE_TEST_SUITE_P(Directory, MirrorCaseOfBoth, ::testing::Bool());

TEST_P(MirrorCaseOfBoth, AWipedSourceWithTheSameKeysAndRevisionsIsRefused) {
  put_abc();
  ASSERT_TRUE(rig_.run_once());
  wipe_store(source_.server, /*same_id=*/true);
  for (const char* name : {"a", "b", "c"}) source_.put(name, "default");
  source_.erase("a");
  EXPECT_FALSE(rig_.run(10s));
  EXPECT_EQ(rig_.copy(), abc_);
  EXPECT_TRUE(rig_.run_once(true));
  EXPECT_EQ(rig_.copy(), source_.texts());
}

TEST_P(MirrorCaseOfBoth, AWipeThatTheWatchMissesIsNoticed) {
  put_abc();
  rig_.world.after(5s, [this] {
    wipe_store(source_.server, /*same_id=*/true);
    source_.advance(3);
    source_.put("a", "2");
    source_.erase("a");
  });
  EXPECT_FALSE(rig_.run(20s));
  EXPECT_EQ(rig_.copy(), abc_);
}

TEST_P(MirrorCaseOfBoth, ACompactedDeletionNeedsAWitness) {
  put_abc();
  ASSERT_TRUE(rig_.run_once());
  source_.erase("a");
  compact();
  ASSERT_TRUE(rig_.run_once());
  EXPECT_EQ(rig_.copy(), source_.texts());
  source_.erase("c");
  source_.put("b", "2");
  for (int i = 0; i < 2; ++i) {
    compact();
    ASSERT_FALSE(rig_.run_once());
    EXPECT_EQ(rig_.copy(), (Texts{{"b", "2"}, {"c", "1"}}));
  }
  EXPECT_THAT(rig_.said, HasSubstr("p/c is kept"));
  source_.put("c", "for a moment");
  source_.erase("c");
  EXPECT_TRUE(rig_.run(5s));
  EXPECT_EQ(rig_.copy(), (Texts{{"b", "2"}, {"c", "1"}}));
}

TEST_P(MirrorCaseOfBoth, AKeptKeyHoldsUpNoOtherDeletion) {
  put_abc();
  source_.put("newest", "1");
  ASSERT_TRUE(rig_.run_once());
  source_.erase("newest");
  for (const char* name : {"a", "b"}) {
    source_.erase(name);
    compact();
    EXPECT_FALSE(rig_.run_once());
    EXPECT_FALSE(rig_.copy().contains(name));
  }
  EXPECT_EQ(rig_.copy(), (Texts{{"c", "1"}, {"newest", "1"}}));
  EXPECT_THAT(rig_.said, HasSubstr("the copy has 1 key that the source lacks"));
  EXPECT_TRUE(rig_.run_once(/*replaces=*/true));
  EXPECT_EQ(rig_.copy(), source_.texts());
}

TEST_P(MirrorCaseOfBoth, HundredsOfKeptKeysHoldUpNoLaterDeletion) {
  constexpr std::size_t kKeptCount = 200;
  put_abc();
  for (std::size_t i = 0; i < kKeptCount; ++i) source_.put("new" + std::to_string(i), "1");
  ASSERT_TRUE(rig_.run_once());
  for (std::size_t i = 0; i < kKeptCount; ++i) source_.erase("new" + std::to_string(i));
  compact();
  EXPECT_FALSE(rig_.run_once());
  source_.erase("a");
  compact();
  EXPECT_FALSE(rig_.run_once());
  EXPECT_FALSE(rig_.copy().contains("a"));
  EXPECT_EQ(rig_.copy().size(), kKeptCount + 2);
}

TEST_P(MirrorCaseOfBoth, KeysThatABackupLacksAreKeptAlsoWhenYoungerOnesCome) {
  source_.put("a", "1");
  const ModelStore backup = source_.store();
  for (const char* name : {"b", "c"}) source_.put(name, "1");
  ASSERT_TRUE(rig_.run_once());
  restore_store(source_.server, backup, /*same_id=*/true);
  source_.advance(5);
  for (const char* name : {"d", "e"}) {
    source_.put(name, "1");
    compact();
    EXPECT_FALSE(rig_.run_once());
  }
  EXPECT_EQ(rig_.copy().size(), 5U);
}

TEST_P(MirrorCaseOfBoth, TheCopyOfTheFirstReleaseGetsACompactedDeletion) {
  put_abc();
  copy_without_record();
  source_.erase("c");
  compact();
  EXPECT_TRUE(rig_.run_once()) << rig_.said;
  EXPECT_EQ(rig_.copy(), source_.texts());
}

TEST_P(MirrorCaseOfBoth, ACopyMadeOnceStaysUntilItsLeasedOriginalHasGone) {
  ASSERT_TRUE(source_.store().grant(3s, 3, rig_.now()));
  source_.put("master", "10.0.0.7", 3);
  ASSERT_TRUE(rig_.run(5s));
  ASSERT_TRUE(rig_.run_once());
  rig_.pass(10min);
  EXPECT_EQ(rig_.copy(), source_.texts());
  source_.erase("master");
  compact();
  EXPECT_TRUE(rig_.run_once()) << rig_.said;
  EXPECT_EQ(rig_.copy(), Texts());
}

TEST_P(MirrorCaseOfBoth, ARunningMirrorCopiesDeletionsAfterACompaction) {
  put_abc();
  rig_.world.after(3s, [this] { compact(); });
  rig_.world.after(6s, [this] { source_.erase("c"); });
  EXPECT_TRUE(rig_.run(10s));
  EXPECT_EQ(rig_.copy(), source_.texts());
}

TEST_P(MirrorCaseOfBoth, AnEditInTheCopyStaysUntilItIsUndone) {
  put_abc();
  rig_.world.after(2s, [this] {
    put_in_copy("a", "mine");
    put_in_copy("b", "mine");
    source_.put("a", "2");
    source_.erase("b");
    source_.put("c", "2");
  });
  EXPECT_TRUE(rig_.run(5s));
  source_.put("c", "3");
  compact();
  EXPECT_FALSE(rig_.run_once());
  EXPECT_EQ(rig_.copy(), (Texts{{"a", "mine"}, {"b", "mine"}, {"c", "3"}}));
  EXPECT_THAT(rig_.said, HasSubstr("the copy lacks 1 of 2 keys"));
  put_in_copy("a", "2");
  EXPECT_TRUE(rig_.run_once());
  source_.put("a", "3");
  EXPECT_TRUE(rig_.run_once());
  EXPECT_EQ(rig_.copy().at("a"), "3");
}

TEST_P(MirrorCaseOfBoth, GoesOnFromTheStateOfTheFirstRelease) {
  put_abc();
  copy_without_record();
  source_.erase("c");
  source_.put("a", "2");
  EXPECT_TRUE(rig_.run(5s));
  EXPECT_EQ(rig_.copy(), source_.texts());
  EXPECT_THAT(rig_.said, HasSubstr("goes on from revision 4"));
}

TEST_P(MirrorCaseOfBoth, TheCopyOfTheFirstReleaseOutlivesAWipedSource) {
  copy_without_record();
  source_.advance(9);
  static_cast<void>(rig_.run(5s));
  compact();
  static_cast<void>(rig_.run(5s));
  EXPECT_EQ(rig_.copy(), abc_);
}

TEST_P(MirrorCaseOfBoth, TheCopyOfTheFirstReleaseFollowsAfterACompaction) {
  put_abc();
  copy_without_record();
  source_.put("a", "2");
  compact();
  EXPECT_TRUE(rig_.run_once());
  EXPECT_EQ(rig_.copy(), source_.texts());
}

TEST_P(MirrorCaseOfBoth, WaitsWhileTheTargetIsFull) {
  put_abc();
  rig_.world.after(2s, [this] {
    target_.fill(30s);
    source_.erase("a");
    source_.put("d", "1");
  });
  rig_.world.after(30s, [this] { EXPECT_EQ(rig_.copy(), abc_); });
  EXPECT_TRUE(rig_.run(45s));
  EXPECT_EQ(rig_.copy(), source_.texts());
}

// A service manager does not start a mirror again that has ended by itself.
TEST_P(MirrorCaseOfBoth, WaitsForATargetThatIsFullAtTheStart) {
  put_abc();
  target_.fill(20s);
  EXPECT_TRUE(rig_.run(45s)) << rig_.said;
  EXPECT_EQ(rig_.copy(), abc_);
}

TEST_F(MirrorCase, WhatOthersDidBetweenTwoRunsHoldsUpNoOtherKey) {
  put_abc();
  ASSERT_TRUE(rig_.run_once());
  target_.put("note", "mine");
  target_.put("a", "mine");
  target_.erase("b");
  source_.put("c", "2");
  compact();
  EXPECT_FALSE(rig_.run_once());
  EXPECT_EQ(rig_.copy(), (Texts{{"a", "mine"}, {"b", "1"}, {"c", "2"}, {"note", "mine"}}));
}

// The copy then has own values that the source does not have at the state's revision, and an edit
// in one of those keys spoils the sum.
class MirrorCaseOfHalfAWrite : public MirrorCase {
 protected:
  void put_all(const std::string& value) {
    Txn txn;
    for (const char* name : {"a", "b", "c", "d"}) {
      txn.success.emplace_back(Put{.key = std::string("p/") + name, .value = value});
    }
    ASSERT_TRUE(source_.store().txn(txn));
  }
  // Of the next change, the target takes one key before it is away.
  void cut_off_after(const std::string& value) {
    target_.operations_max = 2;
    rig_.on_write = [this, value](const Texts& before, const Texts& after) {
      if (before != after && after.at("a") == value) target_.server.go_away(20s);
    };
  }
  void expect_only_the_edit_to_stay() {
    rig_.on_write = {};
    rig_.pass(30s);
    ASSERT_EQ(rig_.copy(), with_others({{"a", "2"}, {"b", "1"}, {"c", "1"}, {"d", "1"}}));
    target_.put("b", "mine");
    EXPECT_TRUE(rig_.run(5s));
    EXPECT_EQ(rig_.copy(), with_others({{"a", "2"}, {"b", "mine"}, {"c", "2"}, {"d", "2"}}));
  }
};

TEST_F(MirrorCaseOfHalfAWrite, AfterAStartLeavesTheRestToTheMirror) {
  put_all("1");
  ASSERT_TRUE(rig_.run_once());
  put_all("2");
  cut_off_after("2");
  static_cast<void>(rig_.run(5s, true));
  compact();
  expect_only_the_edit_to_stay();
}

TEST_F(MirrorCaseOfHalfAWrite, AmongManyOthersLeavesTheRestToTheMirror) {
  for (const std::size_t request_bytes_max : {1'000'000U, 2'000U}) {
    SCOPED_TRACE(request_bytes_max);  // the second is too little for their list
    wipe_store(source_.server, /*same_id=*/true);
    wipe_store(target_.server, /*same_id=*/true);
    target_.operations_max = 128;
    target_.request_bytes_max = request_bytes_max;
    put_all("1");
    ASSERT_TRUE(rig_.run_once());
    put_others(200);
    put_all("2");
    cut_off_after("2");
    static_cast<void>(rig_.run(5s, true));
    expect_only_the_edit_to_stay();
  }
}

TEST_F(MirrorCase, ManyKeysOfOthersAreToldFromOwnOnesAfterACompaction) {
  const auto lists = [this] {
    return target_.store().get(read_prefix(mirror::foreign_lists_prefix())).value().kvs;
  };
  put_abc();
  ASSERT_TRUE(rig_.run_once());
  put_others(1000);
  ASSERT_TRUE(rig_.run_once());
  const std::int64_t written_at = lists().at(0).mod_revision;
  source_.put("a", "2");
  source_.erase("b");
  source_.put("other-7", "of the source");
  compact();
  EXPECT_FALSE(rig_.run_once());
  EXPECT_EQ(rig_.copy(), with_others({{"a", "2"}, {"c", "1"}}));
  EXPECT_EQ(lists().at(0).mod_revision, written_at) << "it is written only if it has changed";
  ASSERT_TRUE(rig_.run_once(/*replaces=*/true));
  EXPECT_TRUE(lists().empty());
}

TEST_F(MirrorCase, KeysOfOthersStayIfTheirListIsLost) {
  put_abc();
  ASSERT_TRUE(rig_.run_once());
  put_others(100);
  ASSERT_TRUE(rig_.run_once());
  Txn txn;
  txn.success.emplace_back(Delete{.key = mirror::foreign_lists_prefix() + "p%2f"});
  ASSERT_TRUE(target_.store().txn(txn));
  compact();
  EXPECT_TRUE(rig_.run_once());
  EXPECT_EQ(rig_.copy(), with_others(abc_));
}

TEST_F(MirrorCaseOfHalfAWrite, OfARunningMirrorLeavesTheRestToIt) {
  put_all("1");
  rig_.world.after(3s, [this] {
    cut_off_after("2");
    put_all("2");
  });
  static_cast<void>(rig_.run(6s));
  expect_only_the_edit_to_stay();
}

TEST_F(MirrorCase, AKeyStaysTheMirrorsWhileItsNewValueIsTooLarge) {
  target_.request_bytes_max = 10'000;
  put_abc();
  rig_.world.after(3s, [this] {
    for (const char* name : {"a", "b"}) source_.put(name, std::string(20'000, 'x'));
  });
  ASSERT_TRUE(rig_.run(6s));
  target_.put("b", "mine");
  source_.put("a", "2");
  EXPECT_TRUE(rig_.run(5s));
  EXPECT_EQ(rig_.copy(), (Texts{{"a", "2"}, {"b", "mine"}, {"c", "1"}}));
}

TEST_F(MirrorCase, KeysOfOthersInAWipedTargetAreNotTakenForOldOnes) {
  put_abc();
  target_.advance(20);
  rig_.world.after(3s, [this] {
    wipe_store(target_.server, /*same_id=*/true);
    target_.put("a", "mine");
  });
  EXPECT_TRUE(rig_.run(10s));
  EXPECT_EQ(rig_.copy(), (Texts{{"a", "mine"}, {"b", "1"}, {"c", "1"}}));
}

TEST_F(MirrorCase, DeletedKeysOfTheCopyComeBack) {
  put_abc();
  rig_.world.after(2s, [this] { target_.erase("b"); });
  EXPECT_TRUE(rig_.run(10s));
  EXPECT_EQ(rig_.copy(), abc_);
}

TEST_F(MirrorCase, ACopyEndsOnSlowLinksWhileTheSourceCompacts) {
  for (int i = 0; i < 60; ++i)
    source_.put(std::to_string(i), std::string(i == 7 ? 900'000 : 20'000, 'x'));
  source_.bytes_per_s = target_.bytes_per_s = 50'000;
  for (int i = 1; i < 50; ++i) rig_.world.after(i * 20s, [this] { compact(); });
  EXPECT_TRUE(rig_.run_once()) << rig_.said;
  EXPECT_TRUE(rig_.copy() == source_.texts());
  EXPECT_THAT(rig_.said, HasSubstr("has read "));
  EXPECT_THAT(rig_.said, HasSubstr("has copied "));
  EXPECT_LT(source_.bytes, 10'000'000U);
}

TEST_F(MirrorCase, WhatFillsARequestIsCopiedAndWhatExceedsItIsNamed) {
  target_.request_bytes_max = 10'000;
  for (const std::size_t size : {9'000, 9'900, 9'994, 20'000}) {
    source_.put(std::to_string(size), std::string(size, 'x'));
  }
  EXPECT_FALSE(rig_.run_once());
  EXPECT_THAT(rig_.said, HasSubstr("p/20000 is left out"));
  EXPECT_EQ(rig_.copy().size(), 3U);
  source_.put("20000", "small");
  source_.put("9994", std::string(9'994, 'y'));
  EXPECT_TRUE(rig_.run_once()) << rig_.said;
  EXPECT_TRUE(rig_.copy() == source_.texts());
}

TEST_F(MirrorCase, ALeasedKeyLivesAsLongAsAMirrorRuns) {
  ASSERT_TRUE(source_.store().grant(3s, 3, rig_.now()));
  source_.put("lock/3+lock-5f", "held", 3);
  source_.put("lock/3", "held by etcdctl", 3);
  ASSERT_TRUE(rig_.run_once());
  EXPECT_EQ(rig_.copy().size(), 2U);
  rig_.pass(5s);
  EXPECT_EQ(rig_.copy().size(), 0U);
  rig_.world.after(20s, [this] { source_.server.go_away(1h); });
  EXPECT_TRUE(rig_.run(10min));
  EXPECT_EQ(rig_.copy().size(), 2U);
  rig_.pass(65s);
  EXPECT_EQ(rig_.copy().size(), 0U);
}

// The keys below the roots of docs/other-languages.md.
class MirrorOfRecipeKeys : public MirrorCase {
 protected:
  void SetUp() override {
    rig_.prefix = rig_.dest_prefix = "+";
    ASSERT_TRUE(source_.store().grant(3s, 3, rig_.now()));
  }
  void put(const std::string& key, LeaseId lease) {
    Txn txn;
    txn.success.emplace_back(Put{.key = key, .value = "1", .lease = lease});
    ASSERT_TRUE(source_.store().txn(txn));
  }
  void erase(const std::string& key) {
    Txn txn;
    txn.success.emplace_back(Delete{.key = key});
    ASSERT_TRUE(source_.store().txn(txn));
  }
  bool has_copy(const std::string& key) const { return target_.store().keys().contains(key); }

  const std::vector<std::string> keys_{
      "+elect/db/c/3-a",    "+missing/bridge-3", "+once/job/lock/a",   "+rollout/os/s/t/soak",
      "+sem/hosts/o/web-1", "+shards/g/shard/0", "+svc/web/a/instance"};
};

TEST_F(MirrorOfRecipeKeys, TheirCopiesExpireInEveryMode) {
  for (const std::string& key : keys_) put(key, 3);
  for (const auto& [once, replaces] :
       {std::pair(true, false), {true, true}, {false, false}, {false, true}}) {
    ASSERT_TRUE(rig_.run(10s, once, replaces)) << rig_.said;
    for (const std::string& key : keys_) EXPECT_TRUE(has_copy(key)) << key;
    rig_.pass(65s);
    for (const std::string& key : keys_) EXPECT_FALSE(has_copy(key)) << key << " " << once;
  }
}

TEST_F(MirrorOfRecipeKeys, ACopyThatLandsBelowARootExpires) {
  rig_.prefix = "site/+";
  for (const std::string& key : keys_) put("site/" + key, 3);
  put("site/+other/a", 3);
  ASSERT_TRUE(rig_.run_once()) << rig_.said;
  for (const std::string& key : keys_) EXPECT_TRUE(has_copy(key)) << key;
  rig_.pass(5s);
  for (const std::string& key : keys_) EXPECT_FALSE(has_copy(key)) << key;
  EXPECT_TRUE(has_copy("+other/a"));
}

// Earlier releases have left copies without the leases of their originals. This test and the next
// get such copies from originals that have no lease yet.
TEST_F(MirrorOfRecipeKeys, ACopyWithoutALeaseGetsOne) {
  put("+missing/bridge-3", 0);
  ASSERT_TRUE(rig_.run_once()) << rig_.said;
  put("+missing/bridge-3", 3);
  ASSERT_TRUE(rig_.run_once()) << rig_.said;
  EXPECT_TRUE(has_copy("+missing/bridge-3"));
  rig_.pass(5s);
  EXPECT_FALSE(has_copy("+missing/bridge-3"));
}

TEST_F(MirrorOfRecipeKeys, ACopyWithoutALeaseGoesWithItsOriginalAfterACompaction) {
  const std::vector<std::string> leased{"+missing/bridge-3", "+shards/g/shard/0",
                                        "+once/job/lock/3+lock-5f"};
  for (const std::string& key : leased) put(key, 0);
  put("+sem/hosts/limit", 0);
  ASSERT_TRUE(rig_.run_once()) << rig_.said;
  for (const std::string& key : leased) erase(key);
  erase("+sem/hosts/limit");
  compact();
  EXPECT_FALSE(rig_.run_once());
  for (const std::string& key : leased) EXPECT_FALSE(has_copy(key)) << key;
  EXPECT_TRUE(has_copy("+sem/hosts/limit")) << "a restore may have lost it";
}

TEST_F(MirrorCase, AChangeCostsLittleHoweverLargeTheCopy) {
  for (int i = 0; i < 500; ++i) source_.put(std::to_string(i), std::string(1000, 'x'));
  rig_.world.after(20s, [this] {
    source_.bytes = target_.bytes = 0;
    source_.put("7", "new");
  });
  EXPECT_TRUE(rig_.run(22s));
  EXPECT_EQ(rig_.copy().at("7"), "new");
  EXPECT_LT(source_.bytes + target_.bytes, 2000U);
}

}  // namespace
}  // namespace conclave::sim
