#include "conclave/shards/share.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/shards/assignment.h"

namespace conclave::shards {
namespace {

using namespace std::chrono_literals;

// Members of different versions have to agree on this, too.
TEST(Share, OfNamesakesTheLowestIdHasTheName) {
  const std::vector<std::size_t> owners = assign({"a", "a/2", "b"}, 64);
  for (const std::size_t member : {0U, 1U, 2U}) {
    Share share(std::to_string(member + 1), 64, 9s);
    share.set_members(Instant(1h), {{"1", "a"}, {"2", "a"}, {"3", "b"}});
    for (std::size_t shard = 0; shard < owners.size(); ++shard) {
      EXPECT_EQ(share.keeps(static_cast<std::int64_t>(shard)), owners[shard] == member);
    }
  }
}

TEST(Share, AMemberThatHasGoneIsExpectedBackForAWhile) {
  const Instant now(1h);
  std::map<std::string, std::string> names;
  for (int i = 1; i <= 12; ++i) names[std::to_string(i)] = "web-" + std::to_string(i);
  auto without_last = names;
  without_last.erase("12");
  int moved_later = 0;
  for (const auto& [id, name] : without_last) {
    Share share(id, 64, 9s);
    share.set_members(now, names);
    const std::set<std::int64_t> before = share.assigned();
    const auto kept = [&] {
      return std::ranges::count_if(before, [&](std::int64_t shard) { return share.keeps(shard); });
    };
    share.set_members(now, without_last);
    EXPECT_EQ(kept(), std::ssize(before));
    ASSERT_EQ(share.timer(), now + 9s);
    share.on_timer(now + 9s);
    EXPECT_EQ(share.timer(), Instant::max());
    moved_later += kept() < std::ssize(before) ? 1 : 0;
  }
  EXPECT_GT(moved_later, 0);
}

}  // namespace
}  // namespace conclave::shards
