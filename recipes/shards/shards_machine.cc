// No two members work on one shard. The user is told only of shards whose keys name this member,
// and the machine deletes such a key only after the user has given the shard back.

#include "conclave/shards/shards_machine.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/costly_check.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"

namespace conclave::shards {
namespace {

constexpr std::string_view kMembers = "member/";
constexpr std::string_view kShards = "shard/";
// Each change is a nested transaction, and etcd limits the outer one to 128 operations.
constexpr std::size_t kChangesMax = 40;
// The machine retries a transaction that had no effect if the follower is unchanged for this long.
constexpr Duration kPatience = std::chrono::milliseconds(500);
// A member that has gone is expected back for so many join delays: two to restart, one to count.
constexpr int kAbsenceInJoinDelays = 3;
// A restore can keep a member's lease, and escape its watch. Members would then disagree for ever
// about who takes which shard. Reads find that; they are rare, since a group may be large.
constexpr Duration kProbeInterval = std::chrono::seconds(20);
constexpr std::int64_t kSampledBytesPerSecond = 100;

std::string prefix_of_group(const std::string& group) {
  return std::string(roots::kShards) + session::encode_part(group) + "/";
}

machine::FollowOptions whole(const std::string& prefix) {
  auto options = machine::FollowOptions::of_prefix(prefix);
  options.probe_interval = kProbeInterval;
  options.sampled_bytes_per_s = kSampledBytesPerSecond;
  return options;
}

// One change within a transaction, which is made or not whatever becomes of the others.
Txn change_if(Compare condition, Op operation) {
  return {.compares = {std::move(condition)}, .success = {std::move(operation)}};
}

}  // namespace

ShardsMachine::ShardsMachine(ShardsConfig config)
    : FollowingMachine(whole(prefix_of_group(config.group))),
      config_(std::move(config)),
      prefix_(prefix_of_group(config_.group)),
      id_(session::hex16(static_cast<std::uint64_t>(config_.lease)) + "-" + hex(config_.nonce)),
      member_key_(prefix_ + std::string(kMembers) + id_),
      share_(id_, config_.shards, kAbsenceInJoinDelays * config_.join_delay) {}

std::string ShardsMachine::shard_key(std::int64_t shard) const {
  return prefix_ + std::string(kShards) + std::to_string(shard);
}

void ShardsMachine::give_back(Instant now, const OwnedShard& shard) {
  const auto found = mine_.find(shard.number);
  if (found == mine_.end() || found->second.create_revision != shard.fence.revision) return;
  found->second.given_back = true;
  report();
  act(now);
}

void ShardsMachine::leave(Instant now) {
  leaving_ = true;
  for (auto& [shard, mine] : mine_) mine.given_back = true;
  report();
  act(now);
}

void ShardsMachine::on_timer(Instant now) {
  share_.on_timer(now);
  FollowingMachine::on_timer(now);
}

void ShardsMachine::take_updates(Instant now) {
  FollowingMachine::take_updates(now);
  if (!out_) decide(now);
  act(now);
}

void ShardsMachine::take(Instant, const machine::Loaded& loaded) {
  loaded_ = true;
  members_.clear();
  members_with_other_number_ = 0;
  members_changed_ = true;
  owners_.clear();
  for (const auto& [number, mine] : mine_) shards_changed_.insert(number);
  for (const KeyValue& kv : loaded.kvs) learn(kv.key, &kv);
  // After a restore the revision of the last transaction means nothing. Without one, acting before
  // the follower shows its effect costs a transaction whose conditions do not hold.
  done_at_ = 0;
  revision_ = loaded.revision;
}

void ShardsMachine::take(Instant, const machine::Advanced& advanced) {
  for (const Event& event : advanced.events) {
    learn(event.kv.key, event.type == Event::Type::put ? &event.kv : nullptr);
  }
  revision_ = advanced.revision;
  if (revision_ >= done_at_) follower_.confirm_write();
}

void ShardsMachine::take(Instant, const machine::FollowFailed& failed) {
  if (std::exchange(out_, true)) return;
  mine_.clear();
  report();
  actions_.emplace_back(OutOfGroup{.refused = failed.error});
}

// `kv` is nullptr if the key was deleted. A shard with an unreadable value belongs to no member,
// but is not free either: a newer version of this library may have written it.
void ShardsMachine::learn(const std::string& key, const KeyValue* kv) {
  const std::string_view name = std::string_view(key).substr(prefix_.size());
  if (name.starts_with(kMembers)) {
    return learn_member(std::string(name.substr(kMembers.size())), kv);
  }
  if (!name.starts_with(kShards)) return;
  const std::string_view digits = name.substr(kShards.size());
  const auto shard = leading_integer<std::int64_t>(digits);
  if (std::to_string(shard) != digits) return;
  shards_changed_.insert(shard);
  owners_.erase(shard);
  if (kv == nullptr) return;
  owners_[shard] = {session::Fields::of(kv->value).text("member"), kv->create_revision, kv->lease,
                    kv->lease == 0 ? kv->mod_revision : 0};
}

void ShardsMachine::learn_member(const std::string& id, const KeyValue* kv) {
  const auto count = [this](const Member& member, int change) {
    if (member.ready) members_changed_ = true;
    if (member.shards != config_.shards) members_with_other_number_ += change;
  };
  if (const auto old = members_.extract(id)) count(old.mapped(), -1);
  const auto fields = kv == nullptr ? std::nullopt : session::Fields::decode(kv->value);
  if (!fields) return;
  const Member& member =
      members_[id] = {fields->text("name"), fields->number("shards").value_or(0),
                      fields->has("ready"), kv->create_revision, kv->mod_revision};
  count(member, 1);
  if (id == id_ && member.ready) has_counted_ = true;
}

const ShardsMachine::Member* ShardsMachine::me() const {
  const auto found = members_.find(id_);
  return found == members_.end() ? nullptr : &found->second;
}

// Works out which shards this member should have, and which it has.
void ShardsMachine::decide(Instant now) {
  if (std::exchange(members_changed_, false)) {
    std::map<std::string, std::string> names;
    for (const auto& [id, member] : members_) {
      if (member.ready) names.emplace_hint(names.end(), id, member.name);
    }
    share_.set_members(now, names);
  }
  for (const std::int64_t number : std::exchange(shards_changed_, {})) {
    const auto owner = owners_.find(number);
    if (owner == owners_.end() || owner->second.member != id_) {
      mine_.erase(number);
    } else if (Mine& mine = mine_[number]; mine.create_revision != owner->second.create_revision) {
      // If the shard should belong to another member by now, give it back before the user hears of
      // it.
      mine = {owner->second.create_revision, leaving_ || !share_.keeps(number)};
    }
  }
  for (auto& [number, mine] : mine_) {
    if (share_.keeps(number)) mine.asked_for = false;
  }
  report();
}

void ShardsMachine::report() {
  std::vector<OwnedShard> shards;
  for (const auto& [number, mine] : mine_) {
    if (mine.given_back) continue;
    shards.push_back({number, Fence{mine.create_revision}, mine.asked_for});
  }
  if (shards == reported_) return;
  reported_ = shards;
  actions_.emplace_back(Owned{std::move(shards)});
}

// Members that divide the work into different numbers of shards cannot share it. The oldest member
// decides.
bool ShardsMachine::has_other_number() const {
  if (members_with_other_number_ == 0) return false;
  const Member* own = me();
  return std::ranges::any_of(members_, [&](const auto& one) {
    return one.second.shards != config_.shards &&
           (own == nullptr || one.second.create_revision < own->create_revision);
  });
}

void ShardsMachine::act(Instant now) {
  if (!loaded_ || asking_ || out_) return;
  if (revision_ < done_at_ && now < wait_until_) return;
  done_at_ = 0;
  if (!leaving_ && has_other_number()) {
    out_ = true;
    actions_.emplace_back(OutOfGroup{
        .refused = Error{Errc::mismatch,
                         formatted("the members of {} share another number of shards than {}",
                                   config_.group, config_.shards)}});
    return;
  }
  Txn txn;
  if (leaving_) {
    depart(txn);
  } else {
    enter(now, txn);
    give(txn);
    take_free(txn);
    if (txn.success.empty()) probe_for_room(txn);
  }
  if (txn.success.empty()) return;
  asking_ = true;
  actions_.emplace_back(
      machine::SendTxn{++request_, std::move(txn), now + machine::kRequestTimeout});
}

void ShardsMachine::enter(Instant now, Txn& txn) {
  const Member* own = me();
  session::Fields fields;
  fields.set("name", config_.name);
  fields.set("shards", config_.shards);
  Txn change;
  if (own == nullptr) {
    ready_at_ = Instant::max();
    change.compares.push_back(absent(member_key_));
  } else {
    if (own->ready) return;
    if (ready_at_ == Instant::max()) ready_at_ = now + config_.join_delay;
    if (now < ready_at_) return;
    fields.set("ready", 1);
    change.compares.push_back(modified_at(member_key_, own->mod_revision));
    if (!has_counted_) replace_predecessor(change);
  }
  change.success.emplace_back(
      Put{.key = member_key_, .value = fields.encode(), .lease = config_.lease});
  txn.success.emplace_back(std::move(change));
}

// The member that counts under this one's name is most likely its dead predecessor, whose lease has
// not expired yet. If both counted, all shares would change twice. So its key goes in the same
// revision; its shards stay its own until the lease ends. If it does live, it enters again, and
// then both count: each member replaces another only before it first counts.
void ShardsMachine::replace_predecessor(Txn& change) const {
  const auto is_namesake = [this](const auto& one) {
    return one.second.ready && one.second.name == config_.name;
  };
  if (std::ranges::count_if(members_, is_namesake) != 1) return;
  const std::string& id = std::ranges::find_if(members_, is_namesake)->first;
  change.success.emplace_back(Delete{.key = prefix_ + std::string(kMembers) + id});
}

// A revision does not tell whose key it is: after a wipe or a restore, the store may give the same
// revision to another member's key. So the lease must match too.
Txn ShardsMachine::removal_of(std::int64_t shard) const {
  const Owner& owner = owners_.at(shard);
  const std::string key = shard_key(shard);
  const Compare same_lease{.key = key, .target = Compare::Target::lease, .number = owner.lease};
  return {.compares = {created_at(key, owner.create_revision), same_lease},
          .success = {Delete{key}}};
}

void ShardsMachine::give(Txn& txn) const {
  for (const auto& [shard, mine] : mine_) {
    if (txn.success.size() == kChangesMax) return;
    if (!mine.given_back) continue;
    CONCLAVE_CHECK(!std::ranges::binary_search(reported_, shard, {}, &OwnedShard::number),
                   "the user has stopped working on a shard before its key is deleted");
    txn.success.emplace_back(removal_of(shard));
  }
}

void ShardsMachine::take_free(Txn& txn) const {
  const Member* own = me();
  if (own == nullptr) return;
  session::Fields fields;
  fields.set("member", id_);
  for (const std::int64_t shard : share_.assigned()) {
    if (txn.success.size() == kChangesMax) return;
    Txn change;
    if (const auto owner = owners_.find(shard); owner != owners_.end()) {
      if (owner->second.stray_revision == 0 || mine_.contains(shard)) continue;
      // Remove the key first: then the new one gets a fence that no owner had before.
      change = removal_of(shard);
      change.compares.push_back(modified_at(shard_key(shard), owner->second.stray_revision));
    } else {
      change.compares.push_back(absent(shard_key(shard)));
      // Once this member has left, the request does nothing, however late it comes.
      change.compares.push_back(modified_at(member_key_, own->mod_revision));
      change.success.emplace_back(
          Put{.key = shard_key(shard), .value = fields.encode(), .lease = config_.lease});
    }
    txn.success.emplace_back(std::move(change));
  }
}

// A full store would let this member give a shard back, and let nobody take it. So the user is
// asked for a shard only after the store has accepted a put whose condition never holds.
void ShardsMachine::probe_for_room(Txn& txn) {
  probing_ = std::ranges::any_of(
      mine_, [this](const auto& one) { return !one.second.asked_for && !share_.keeps(one.first); });
  if (!probing_) return;
  txn.success.emplace_back(
      change_if(modified_at(member_key_, -1), Put{.key = member_key_, .lease = config_.lease}));
}

void ShardsMachine::depart(Txn& txn) {
  const Member* own = me();
  if (own != nullptr) {
    txn.success.emplace_back(
        change_if(created_at(member_key_, own->create_revision), Delete{member_key_}));
  }
  give(txn);
  if (!txn.success.empty()) return;
  out_ = true;
  actions_.emplace_back(OutOfGroup{});
}

void ShardsMachine::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer) {
  if (request != request_ || !asking_) return;
  asking_ = false;
  if (!answer && machine::may_have_been_applied(answer.error())) has_unanswered_write_ = true;
  if (std::exchange(probing_, false) && answer) {
    backoff_.reset();
    for (auto& [number, mine] : mine_) mine.asked_for = !share_.keeps(number);
    report();
  } else if (answer) {
    backoff_.reset();
    const bool changed = std::ranges::any_of(answer->results, [](const OpResult& result) {
      return std::get<TxnResult>(result).succeeded;
    });
    // If no condition held, the follower was behind the store: decide again after its next change.
    done_at_ = changed ? answer->revision : revision_ + 1;
    wait_until_ = changed ? Instant::max() : now + kPatience;
    if (changed && revision_ < done_at_) follower_.expect_write(now);
  } else {
    done_at_ = std::numeric_limits<std::int64_t>::max();
    wait_until_ = now + refusal_.pause(now, answer.error(), backoff_.next());
  }
  act(now);
}

// The driver asks for the timer after each step, so this is the place for the checks.
Instant ShardsMachine::timer() const {
  CONCLAVE_CHECK(asking_ || !probing_, "a probe is a transaction under way");
  if (out_) return Instant::max();
  const auto is_mine = [this](const OwnedShard& shard) {
    const auto owner = owners_.find(shard.number);
    return owner != owners_.end() && owner->second.member == id_ &&
           owner->second.create_revision == shard.fence.revision;
  };
  CONCLAVE_COSTLY_CHECK(std::ranges::all_of(reported_, is_mine),
                        "the user works only on shards whose keys name this member");
  const auto differs = [this](const auto& one) { return one.second.shards != config_.shards; };
  CONCLAVE_COSTLY_CHECK(members_with_other_number_ == std::ranges::count_if(members_, differs),
                        "the members with another number of shards are counted");
  const Instant next = std::min(follower_.timer(), share_.timer());
  if (asking_) return next;
  if (revision_ < done_at_) return std::min(next, wait_until_);
  const Member* own = me();
  const bool joining = own != nullptr && !own->ready && !leaving_;
  return joining ? std::min(next, ready_at_) : next;
}

}  // namespace conclave::shards
