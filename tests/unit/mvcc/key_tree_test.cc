// Compares the tree with a std::map, with keys of many shapes.
#include "conclave/mvcc/index/key_tree.h"

#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/random.h"

namespace conclave::mvcc {
namespace {

using SortedKeys = std::map<std::string, std::int64_t, std::less<>>;

// Either short keys over few letters and zero bytes, so that many have equal heads and prefixes, or
// numbered keys with a long common prefix.
std::string random_tree_key(Random& random) {
  constexpr std::string_view kLetters("\0ab\xff", 4);
  std::string key;
  if (random.chance(1, 3)) key = "/registry/pods/default/" + std::to_string(random.below(3000));
  for (std::uint64_t i = random.below(14); i > 0; --i) key += kLetters[random.below(4)];
  return key;
}

void insert(KeyTree& tree, SortedKeys& model, const std::string& key, std::int64_t revision) {
  if (!model.emplace(key, revision).second) return;
  tree.insert(tree.locate(key), KeyEntry::make(key, {{revision, 0}, revision, 1}, 0));
}

SortedKeys contents(const KeyTree& tree, const KeyRange& range) {
  SortedKeys found;
  std::string previous;
  tree.visit(range, [&](std::string_view key, const KeyEntry& entry) {
    EXPECT_TRUE(found.empty() || previous < key) << "out of order";
    previous = key;
    found.emplace(key, entry.head().modified.main);
    return true;
  });
  return found;
}

void expect_equal(const KeyTree& tree, const SortedKeys& model, Random& random) {
  ASSERT_EQ(tree.size(), model.size());
  const std::string everything(1, '\0');
  ASSERT_EQ(contents(tree, KeyRange("", everything)), model);
  for (int i = 0; i < 50; ++i) {
    const std::string begin = random_tree_key(random);
    const std::string end = random_tree_key(random);
    const auto it = model.find(begin);
    const KeyEntry* found = tree.find(begin);
    ASSERT_EQ(found != nullptr, it != model.end());
    if (found != nullptr) {
      ASSERT_EQ(found->head().modified.main, it->second);
    }
    if (begin >= end || end == everything) continue;
    ASSERT_EQ(contents(tree, KeyRange(begin, end)),
              SortedKeys(model.lower_bound(begin), model.lower_bound(end)));
  }
}

TEST(KeyTree, BehavesLikeAMap) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random(seed);
    KeyTree tree;
    SortedKeys model;
    for (std::int64_t step = 1; step <= 6000; ++step) {
      // The tree grows in the first half of the steps and shrinks in the second.
      if (random.chance(step < 3000 ? 4 : 1, 5)) {
        insert(tree, model, random_tree_key(random), step);
      } else if (!model.empty()) {
        auto it = model.lower_bound(random_tree_key(random));
        if (it == model.end()) it = model.begin();
        tree.erase(*tree.find(it->first));
        model.erase(it);
      }
      if (step % 1000 != 0) continue;
      ASSERT_NO_FATAL_FAILURE(expect_equal(tree, model, random));
    }
    while (!model.empty()) {
      tree.erase(*tree.find(model.begin()->first));
      model.erase(model.begin());
    }
    expect_equal(tree, model, random);
  }
}

TEST(KeyTree, TakesKeysInAscendingAndDescendingOrder) {
  Random random(7);
  for (const bool ascending : {true, false}) {
    KeyTree tree;
    SortedKeys model;
    for (std::int64_t i = 0; i < 5000; ++i) {
      insert(tree, model, "key" + std::to_string(100000 + (ascending ? i : 5000 - i)), i + 1);
    }
    expect_equal(tree, model, random);
  }
}

TEST(KeyTree, AnEntryStaysWhereItIs) {
  KeyTree tree;
  const KeyEntry& first = tree.insert(tree.locate("m"), KeyEntry::make("m", {{2, 0}, 2, 1}, 0));
  const std::string_view key = first.key();
  for (int i = 0; i < 3000; ++i) {
    const std::string each = (i % 2 == 0 ? "a" : "z") + std::to_string(i);
    tree.insert(tree.locate(each), KeyEntry::make(each, {{3 + i, 0}, 3 + i, 1}, 0));
  }
  EXPECT_EQ(tree.find("m"), &first);
  EXPECT_EQ(key, "m");
}

// What existed at `revision`, by a walk that may pass over blocks: those that `counts` leaves to it
// are only counted.
std::size_t count_at(const KeyTree& tree, const KeyRange& range, std::int64_t revision,
                     bool counts) {
  std::size_t count = 0;
  const auto on_key = [&](std::string_view, const KeyEntry& entry) {
    count += entry.at(revision) ? 1 : 0;
    return true;
  };
  const auto on_block = [&](std::string_view, std::size_t existing) {
    if (existing > 0 && !counts) return KeyTree::Next::visit;
    count += existing;
    return KeyTree::Next::skip;
  };
  tree.visit_at(revision, range, on_key, on_block);
  return count;
}

TEST(KeyTree, KnowsWhichKeysExist) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random(seed);
    KeyTree tree;
    std::int64_t revision = 0;
    for (int step = 0; step < 6000; ++step) {
      const std::string key = random_tree_key(random);
      const KeyTree::Place place = tree.locate(key);
      ++revision;
      if (place.entry == nullptr) {
        tree.insert(place, KeyEntry::make(key, {{revision, 0}, revision, 1}, 0));
      } else if (!place.entry->is_live() && random.chance(1, 3)) {
        tree.erase(*place.entry);
      } else {
        // A deletion, or the key comes back.
        const std::int64_t version = place.entry->is_live() ? 0 : 1;
        place.entry->replace_head({{revision, 0}, version * revision, version}, 0);
        tree.changed(place);
      }
      if (step % 100 != 0) continue;
      const std::string begin = random_tree_key(random);
      const std::string end = random.chance(1, 4) ? "" : random_tree_key(random);
      const std::int64_t at = revision - static_cast<std::int64_t>(random.below(3) * 20);
      const KeyRange range(begin, end);
      std::size_t expected = 0;
      tree.visit(range, [&](std::string_view, const KeyEntry& entry) {
        expected += entry.at(at) ? 1 : 0;
        return true;
      });
      ASSERT_EQ(count_at(tree, range, at, false), expected) << step;
      ASSERT_EQ(count_at(tree, range, at, true), expected) << step;
    }
  }
}

}  // namespace
}  // namespace conclave::mvcc
