#include "conclave/cache/key_view.h"

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <malloc.h>

namespace conclave {
namespace {

using Model = std::map<std::string, KeyValue>;
using Change = std::tuple<std::string, std::optional<KeyValue>, std::optional<KeyValue>>;

Event event_of(Event::Type type, const std::string& key, std::int64_t revision) {
  return {type, {.key = key, .value = std::to_string(revision), .mod_revision = revision}, {}};
}

std::vector<KeyValue> kvs_of(const Model& model, const std::string& prefix = "") {
  std::vector<KeyValue> kvs;
  for (const auto& [key, kv] : model) {
    if (key.starts_with(prefix)) kvs.push_back(kv);
  }
  return kvs;
}

std::vector<KeyValue> kvs_of(const KeyView& view, const std::string& prefix = "") {
  std::vector<KeyValue> kvs;
  for (const KeyValue* kv : view.list(prefix)) kvs.push_back(*kv);
  return kvs;
}

std::vector<Change> changes_of(const Model& before, const Model& after) {
  std::map<std::string, Change> all;
  for (const auto& [key, kv] : before) std::get<1>(all[key]) = kv;
  for (const auto& [key, kv] : after) std::get<2>(all[key]) = kv;
  std::vector<Change> changes;
  for (const auto& [key, change] : all) {
    const auto& [unused, was, is] = change;
    if (was != is) changes.emplace_back(key, was, is);
  }
  return changes;
}

std::vector<Change> changes_of(const KeyView& before, const KeyView& after) {
  std::vector<Change> changes;
  for (const KeyChange& change : after.changes_since(before)) {
    changes.emplace_back(change.key, change.before, change.after);
  }
  return changes;
}

TEST(KeyView, AgreesWithAMapAndLeavesEarlierViewsAsTheyWere) {
  std::mt19937 random(1);  // NOLINT: the test must be repeatable
  const std::string letters("\0ab\xff", 4);
  std::vector<std::pair<KeyView, Model>> history(1);
  for (std::int64_t revision = 1; revision <= 2000; ++revision) {
    auto [view, model] = history.back();
    std::string key(1 + random() % 3, ' ');
    for (char& letter : key) letter = letters[random() % letters.size()];
    const bool puts = random() % 2 == 0;
    const Event event = event_of(puts ? Event::Type::put : Event::Type::erase, key, revision);
    model.erase(key);
    if (puts) model[key] = event.kv;
    view = revision % 100 == 0 ? KeyView(revision, kvs_of(model)) : view.after(event);

    ASSERT_EQ(view.revision(), revision);
    ASSERT_EQ(view.size(), model.size());
    ASSERT_EQ(view.find(key) != nullptr, puts);
    ASSERT_EQ(kvs_of(view, key.substr(1)), kvs_of(model, key.substr(1)));
    const auto& [earlier_view, earlier_model] = history[random() % history.size()];
    ASSERT_EQ(kvs_of(earlier_view), kvs_of(earlier_model));
    ASSERT_EQ(changes_of(earlier_view, view), changes_of(earlier_model, model));
    history.emplace_back(view, model);
  }
}

// Every view is kept, so all that a change has copied stays allocated.
std::size_t bytes_copied_by_changes(int keys) {
  Model model;
  for (int i = 0; i < keys; ++i) model["k" + std::to_string(i)].key = "k" + std::to_string(i);
  std::vector<KeyView> views{KeyView(1, kvs_of(model))};
  const std::size_t before = mallinfo2().uordblks;
  for (int i = 0; i < 500; ++i) {
    const Event event = event_of(Event::Type::put, "k" + std::to_string(i * (keys / 500)), i + 2);
    const KeyView last = views.back();
    views.push_back(last.after(event));
    EXPECT_EQ(views.back().changes_since(last).size(), 1U);
  }
  return mallinfo2().uordblks - before;
}

TEST(KeyView, AChangeCopiesHardlyMoreOfTenTimesAsManyKeys) {
  EXPECT_LE(bytes_copied_by_changes(100'000), bytes_copied_by_changes(10'000) * 3 / 2);
}

}  // namespace
}  // namespace conclave
