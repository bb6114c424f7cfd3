// W30: very many waiters, and very many members that share shards.
#include "conclave/bench/workloads/large_sizes.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "conclave/bench/load/recipe_client.h"
#include "conclave/shards/assignment.h"
#include "conclave/shards/shards_core.h"

namespace conclave::bench {
namespace {

// Long, since one thread does the work of all members.
constexpr std::chrono::minutes kLargeSettleLimit(10);
constexpr std::chrono::milliseconds kLookAtShardsEvery(20);

class ShardGroup {
 public:
  ShardGroup(Rig& rig, std::int64_t shards) : rig_(rig), shards_(shards) {}
  // A session that is still open and its member hold each other.
  ~ShardGroup() {
    for (const Member& member : members_) member.session->dismiss(member.core);
  }
  ShardGroup(const ShardGroup&) = delete;
  ShardGroup& operator=(const ShardGroup&) = delete;

  Result<void> add_member() {
    auto client = RecipeClient::connect(rig_.loop(), rig_.server().port(), ++seed_, requests_);
    if (!client) return client.error();
    const auto session = std::make_shared<session::SessionCore>(
        (*client)->store(),
        session::SessionConfig{.ttl = kLargeSettleLimit,
                               .margin = session::default_margin(kLargeSettleLimit),
                               .open_timeout = kLargeSettleLimit,
                               .close_timeout = kLargeSettleLimit},
        ++seed_);
    const std::size_t index = members_.size();
    members_.push_back({*std::move(client), session, "member-" + std::to_string(10'000 + index)});
    session->open([this, index, nonce = ++seed_](const Result<void>& opened) {
      if (!opened) return static_cast<void>(error_ = opened.error());
      Member& member = members_[index];
      member.core = std::make_shared<shards::ShardsCore>(
          member.session, shards::ShardsConfig{.group = "bench",
                                               .name = member.name,
                                               .shards = shards_,
                                               .join_delay = std::chrono::milliseconds(200),
                                               .lease = member.session->lease(),
                                               .nonce = nonce});
      member.core->start();
    });
    return {};
  }

  // Gives back the shards that are asked for, until each is with the member that should have it.
  Result<Usage> settle() {
    std::vector<std::string> names(members_.size());
    std::ranges::transform(members_, names.begin(), &Member::name);
    const std::vector<std::size_t> owners =
        shards::assign(names, static_cast<std::size_t>(shards_));
    const UsageMeter meter(rig_.servers().pids());
    given_back_ = 0;
    for (const TimePoint end = Clock::now() + kLargeSettleLimit; Clock::now() < end;) {
      rig_.loop().run([] { return false; }, kLookAtShardsEvery);
      if (error_) return *error_;
      if (is_interrupted()) break;
      if (count_in_place(owners) == shards_) return meter.stop();
    }
    return failure("the shards have not settled");
  }

  std::int64_t given_back() const { return given_back_; }

 private:
  struct Member {
    std::unique_ptr<RecipeClient> client;  // destroyed last
    std::shared_ptr<session::SessionCore> session;
    std::string name;  // they sort as the members' numbers do
    std::shared_ptr<shards::ShardsCore> core{};
  };

  std::int64_t count_in_place(const std::vector<std::size_t>& owners) {
    std::int64_t in_place = 0;
    std::vector<bool> owned(owners.size());
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (!members_[i].core) continue;
      for (const OwnedShard& shard : members_[i].core->shards()) {
        const auto number = static_cast<std::size_t>(shard.number);
        if (owned[number]) error_ = failure("a shard has two owners");
        owned[number] = true;
        in_place += owners[number] == i && !shard.wanted ? 1 : 0;
        if (!shard.wanted) continue;
        members_[i].core->give_back(shard);
        ++given_back_;
      }
    }
    return in_place;
  }

  Rig& rig_;
  const std::int64_t shards_;
  RequestCount requests_;
  std::vector<Member> members_;
  std::uint64_t seed_ = 0;
  std::int64_t given_back_ = 0;
  std::optional<Error> error_;
};

Result<Row> share_shards(Rig& rig) {
  const std::int64_t members = rig.parameter("w30-members");
  const std::int64_t shards = rig.parameter("w30-shards");
  ShardGroup group(rig, shards);
  std::vector<Usage> phases;
  phases.reserve(2);
  for (const std::int64_t joining : {members - 1, std::int64_t{1}}) {
    for (std::int64_t i = 0; i < joining; ++i) {
      if (Result<void> added = group.add_member(); !added) return added.error();
    }
    const Result<Usage> settled = joining > 0 ? group.settle() : failure("one member is too few");
    if (!settled) return settled.error();
    phases.push_back(*settled);
  }
  const auto each_ms = [members](const Usage& usage) {
    return usage.client_cpu_seconds * 1e3 / static_cast<double>(members);
  };
  return Row{"W30/shards",
             std::to_string(members) + " members, " + std::to_string(shards) + " shards",
             {{"all join", "s", phases[0].seconds, Better::lower},
              {"member's CPU", "ms", each_ms(phases[0]), Better::lower, /*is_context=*/true},
              {"one joins", "s", phases[1].seconds, Better::lower},
              {"member's CPU then", "ms", each_ms(phases[1]), Better::lower, /*is_context=*/true},
              {"moved", "shards", static_cast<double>(group.given_back()), Better::lower,
               /*is_context=*/true}}};
}

}  // namespace

Result<std::vector<Row>> run_large_sizes(Rig& rig) {
  const std::int64_t waiters = rig.parameter("w30-waiters");
  const std::int64_t handovers = rig.parameter("w30-handovers");
  const Result<Row> lock = hand_over(rig, "W30/lock", kLockInstead, waiters, handovers);
  if (!lock) return lock.error();
  const Result<Row> permits = hand_over(rig, "W30/semaphore", 10, waiters, handovers);
  if (!permits) return permits.error();
  const Result<Row> shards = share_shards(rig);
  if (!shards) return shards.error();
  Result<std::vector<Row>> rows = bridges_of_a_large_registry(rig);
  if (rows) rows->insert(rows->begin(), {*lock, *permits, *shards});
  return rows;
}

}  // namespace conclave::bench
