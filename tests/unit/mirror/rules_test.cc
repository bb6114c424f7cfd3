#include "conclave/mirror/rules.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::mirror {
namespace {

Snapshot snapshot_of(std::int64_t revision, const std::vector<KeyValue>& kvs) {
  SourceKeys keys;
  for (const KeyValue& kv : kvs) keys[kv.key] = source_key_of(kv);
  return {revision, std::move(keys)};
}

TEST(MirrorRules, DeletesAndOverwritesOnlyItsOwn) {
  using enum Action;
  struct Case {
    KeyCase key;
    Action usually;
    Action replacing;
  };
  for (Case one : std::vector<Case>{
           {{.in_source = true}, put, put},
           {{.in_source = true, .in_copy = true, .is_same = true}, none, none},
           {{.in_source = true, .in_copy = true, .is_own = true}, put, put},
           {{.in_source = true, .in_copy = true}, leave, put},
           {{.was_deleted = true}, none, none},
           {{.in_copy = true, .was_deleted = true}, leave, erase},
           {{.in_copy = true, .is_own = true, .was_deleted = true}, erase, erase},
           {{.in_copy = true, .is_own = true}, keep, erase},
       }) {
    EXPECT_EQ(action_for(one.key), one.usually);
    one.key.replaces = true;
    EXPECT_EQ(action_for(one.key), one.replacing);
  }
}

TEST(MirrorRules, TellsTheCopiedHistoryFromOthers) {
  const KeyValue a{"a", "1", 2, 3};
  const KeyValue b{"b", "1", 4, 4};
  const Snapshot copied = snapshot_of(5, {a, b});
  MirrorState state;
  state.point = copied.point(/*witnesses_max=*/1);
  state.is_complete = true;
  const CopiedKey own{.digest = digest_of("1"), .author = Author::mirror};
  const auto judge = [&](const Snapshot& now, const Snapshot* past) -> std::optional<History> {
    const auto history =
        classify_history(MirrorState::decode(state.encode()), now, past, {{"a", own}, {"b", own}});
    if (!history) return std::nullopt;
    return *history;
  };
  const Snapshot wiped = snapshot_of(5, {a});
  EXPECT_EQ(judge(snapshot_of(4, {a, b}), nullptr), std::nullopt);
  EXPECT_EQ(judge(snapshot_of(9, {a}), &wiped), std::nullopt);
  EXPECT_EQ(judge(snapshot_of(9, {}), &copied), History::unbroken);
  EXPECT_EQ(judge(snapshot_of(9, {{"a", "0", 2, 2}, b}), nullptr), std::nullopt);
  EXPECT_EQ(judge(snapshot_of(9, {b}), nullptr), History::witnessed);
  EXPECT_EQ(judge(snapshot_of(9, {{"b", "2", 4, 8}}), nullptr), History::unknown);
  EXPECT_EQ(judge(snapshot_of(9, {a, {"b", "1", 7, 7}}), nullptr), History::unknown);
  state.has_kept = true;
  EXPECT_EQ(judge(snapshot_of(9, {b}), nullptr), History::unknown);
}

TEST(MirrorRules, ASurvivorVouchesOnlyForOlderKeys) {
  const KeyValue a{"a", "1", 2, 2};
  const KeyValue b{"b", "1", 3, 3};
  MirrorState written;
  written.point = snapshot_of(5, {a, b, {"c", "1", 4, 4}}).point(/*witnesses_max=*/8);
  written.kept = {digest_of("lost")};
  const MirrorState state = MirrorState::decode(written.encode());
  const CopiedKey own{.digest = digest_of("1"), .author = Author::mirror};
  const CopiedKeys copy{{"a", own}, {"b", own}, {"c", own}};
  EXPECT_EQ(unwitnessed(state, snapshot_of(9, {b}), copy),
            (std::set{digest_of("c"), digest_of("lost")}));
  EXPECT_EQ(unwitnessed(state, snapshot_of(9, {a, {"b", "1", 7, 7}}), copy),
            (std::set{digest_of("b"), digest_of("c"), digest_of("lost")}));
}

TEST(MirrorRules, FindsOutWhoHasWritten) {
  const CopiedKey one{.digest = digest_of("1")};
  const CopiedKey two{.digest = digest_of("2")};
  MirrorState state;
  state.own_sum = summand_of("a", one) + summand_of("b", one);
  state.foreign = {digest_of("x")};
  const auto own_of = [&](CopiedKeys copy, const Snapshot* past,
                          const CopiedKeys& remembered = {}) {
    attribute(copy, state, {}, past, remembered);
    std::string names;
    for (const auto& [name, copied] : copy) names += copied.author == Author::mirror ? name : "";
    return names;
  };
  const Snapshot past = snapshot_of(5, {{"a", "1"}, {"b", "1"}});
  const CopiedKeys edited{{"a", one}, {"b", two}};
  EXPECT_EQ(own_of({{"a", one}, {"b", one}, {"x", one}}, nullptr), "ab");
  EXPECT_EQ(own_of(edited, &past), "a");
  EXPECT_EQ(own_of(edited, nullptr), "");
  EXPECT_EQ(own_of(edited, nullptr, {{"a", {.digest = one.digest, .author = Author::mirror}}}),
            "a");
}

TEST(MirrorRules, NoncesTravelAlongMirrorsThatFollow) {
  const std::vector<MirrorState> upstream_states{
      {.writer = "a-1", .follows = true, .upstream = {1, 2}}, {.writer = "b-1", .upstream = {3}}};
  EXPECT_EQ(upstream_of(upstream_states), (std::set<std::uint64_t>{1, 2, 0xa}));
}

TEST(MirrorKeys, RecipesAreRecognizedBelowANamespace) {
  for (const char* key : {"+svc/web/1/instance", "/a/+svc/web/1/instance", "a+sem/jobs/h/1"})
    EXPECT_TRUE(is_recipe_key(key, 7)) << key;
  EXPECT_FALSE(is_recipe_key("/a/config/c++/flags", 7));
  for (const char* key : {"+missing/x", "/a/+missing/x"}) EXPECT_TRUE(is_always_leased(key)) << key;
  for (const char* key : {"docs/a+missing/x", "/a/+svc/web/1/override"})
    EXPECT_FALSE(is_always_leased(key)) << key;
}

}  // namespace
}  // namespace conclave::mirror
