#include "conclave/shards/shards_machine.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"
#include "conclave/shards/assignment.h"
#include "conclave/shards/planted_bugs.h"

namespace conclave::shards {
namespace {

constexpr std::string_view kMembers = "member/";
constexpr std::string_view kShards = "shard/";
// Each change is a nested transaction, and etcd limits the outer one to 128 operations.
constexpr std::size_t kChangesMax = 40;
// The machine retries a transaction that had no effect if the mirror is unchanged for this long.
constexpr Duration kPatience = std::chrono::milliseconds(500);

machine::MirrorOptions whole(const std::string& prefix) {
  machine::MirrorOptions options;
  options.key = prefix;
  options.range_end = prefix_end(prefix);
  return options;
}

}  // namespace

ShardsMachine::ShardsMachine(ShardsConfig config)
    : config_(std::move(config)),
      prefix_("+shards/" + session::encode_part(config_.group) + "/"),
      id_(session::hex16(static_cast<std::uint64_t>(config_.lease)) + "-" + hex(config_.nonce)),
      member_key_(prefix_ + std::string(kMembers) + id_),
      mirror_(whole(prefix_)) {}

std::string ShardsMachine::shard_key(std::int64_t shard) const {
  return prefix_ + std::string(kShards) + std::to_string(shard);
}

void ShardsMachine::start(Instant now) {
  mirror_.start(now);
  follow_mirror(now);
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

void ShardsMachine::on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
  mirror_.on_get(now, request, answer);
  follow_mirror(now);
}

void ShardsMachine::on_watch(Instant now, const WatchNotice& notice) {
  mirror_.on_watch(now, notice);
  follow_mirror(now);
}

void ShardsMachine::on_timer(Instant now) {
  mirror_.on_timer(now);
  follow_mirror(now);
}

void ShardsMachine::follow_mirror(Instant now) {
  machine::follow(mirror_, actions_, [&](auto& change) { take(now, change); });
  act(now);
}

void ShardsMachine::take(Instant, const machine::Loaded& loaded) {
  loaded_ = true;
  members_.clear();
  owners_.clear();
  for (const KeyValue& kv : loaded.kvs) learn(kv.key, &kv);
  // The store was restored from a backup.
  if (loaded.revision < revision_) done_at_ = 0;
  revision_ = loaded.revision;
  decide();
}

void ShardsMachine::take(Instant, const machine::Advanced& advanced) {
  for (const Event& event : advanced.events) {
    learn(event.kv.key, event.type == Event::Type::put ? &event.kv : nullptr);
  }
  revision_ = advanced.revision;
  decide();
}

void ShardsMachine::take(Instant, const machine::MirrorFailed& failed) {
  if (std::exchange(out_, true)) return;
  mine_.clear();
  report();
  actions_.emplace_back(OutOfGroup{.refused = failed.error});
}

// `kv` is nullptr if the key was deleted. A shard with an unreadable value belongs to no member,
// but is not free either: a newer version of this library may have written it.
void ShardsMachine::learn(const std::string& key, const KeyValue* kv) {
  const std::string_view name = std::string_view(key).substr(prefix_.size());
  const auto fields = kv == nullptr ? std::nullopt : session::Fields::decode(kv->value);
  if (name.starts_with(kMembers)) {
    const std::string id(name.substr(kMembers.size()));
    members_.erase(id);
    if (!fields) return;
    members_[id] = {fields->text("name"), fields->number("shards").value_or(0),
                    fields->has("ready"), kv->create_revision, kv->mod_revision};
  } else if (name.starts_with(kShards)) {
    const std::string_view digits = name.substr(kShards.size());
    std::int64_t shard = -1;
    std::from_chars(digits.data(), digits.data() + digits.size(), shard);
    owners_.erase(shard);
    if (kv == nullptr) return;
    owners_[shard] = {fields ? fields->text("member") : "", kv->create_revision,
                      kv->lease == 0 ? kv->mod_revision : 0};
  }
}

const ShardsMachine::Member* ShardsMachine::me() const {
  const auto found = members_.find(id_);
  return found == members_.end() ? nullptr : &found->second;
}

bool ShardsMachine::should_be_mine(std::int64_t shard) const {
  const auto found = wanted_.find(shard);
  return found != wanted_.end() && found->second == id_;
}

// Computes who should have each shard, and which shards this member has.
void ShardsMachine::decide() {
  // By name, so that a member has the same shards after a restart.
  std::map<std::string, std::string> ready;
  for (const auto& [id, member] : members_) {
    if (member.ready) ready[member.name + "/" + id] = id;
  }
  std::vector<std::string> names;
  std::vector<std::string> ids;
  std::string last;
  for (const auto& [name, id] : ready) {
    // If several members have one name, all but the first are ranked by name and id.
    const bool again = !ids.empty() && members_.at(id).name == last;
    last = members_.at(id).name;
    names.push_back(again ? name : last);
    ids.push_back(id);
  }
  wanted_.clear();
  std::int64_t shard = 0;
  for (const std::size_t owner : assign(names, static_cast<std::size_t>(config_.shards))) {
    wanted_[shard++] = ids[owner];
  }
  std::erase_if(mine_, [this](const auto& one) {
    const auto owner = owners_.find(one.first);
    return owner == owners_.end() || owner->second.member != id_ ||
           owner->second.create_revision != one.second.create_revision;
  });
  for (const auto& [number, owner] : owners_) {
    if (owner.member != id_ || mine_.contains(number)) continue;
    // If the shard should belong to another member by now, give it back before the user hears of
    // it.
    mine_[number] = {owner.create_revision, leaving_ || !should_be_mine(number)};
  }
  report();
}

void ShardsMachine::report() {
  std::vector<OwnedShard> shards;
  for (const auto& [number, mine] : mine_) {
    if (mine.given_back) continue;
    shards.push_back({number, Fence{mine.create_revision}, !should_be_mine(number)});
  }
  if (shards == reported_) return;
  reported_ = shards;
  actions_.emplace_back(Owned{std::move(shards)});
}

// Members that divide the work into different numbers of shards cannot share it. The oldest member
// decides.
bool ShardsMachine::has_other_number() const {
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
    actions_.emplace_back(
        OutOfGroup{.refused = Error{Errc::mismatch, "the members of " + config_.group +
                                                        " share another number of shards than " +
                                                        std::to_string(config_.shards)}});
    return;
  }
  Txn txn;
  if (leaving_) {
    depart(txn);
  } else {
    enter(now, txn);
    take_and_give(txn);
  }
  if (txn.success.empty()) return;
  asking_ = true;
  actions_.emplace_back(SendTxn{++request_, std::move(txn), now + machine::kRequestTimeout});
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
    if (now < ready_at_ && !CONCLAVE_PLANTED(join_undamped)) return;
    fields.set("ready", 1);
    change.compares.push_back(modified_at(member_key_, own->mod_revision));
  }
  change.success.emplace_back(
      Put{.key = member_key_, .value = fields.encode(), .lease = config_.lease});
  txn.success.emplace_back(std::move(change));
}

void ShardsMachine::take_and_give(Txn& txn) {
  const Member* own = me();
  session::Fields fields;
  fields.set("member", id_);
  for (std::int64_t shard = 0; shard < config_.shards; ++shard) {
    if (txn.success.size() == kChangesMax) return;
    const auto mine = mine_.find(shard);
    Txn change;
    if (mine != mine_.end()) {
      const bool early = CONCLAVE_PLANTED(hand_over_early) && !should_be_mine(shard);
      if (!mine->second.given_back && !early) continue;
      change.compares.push_back(created_at(shard_key(shard), mine->second.create_revision));
      change.success.emplace_back(Delete{.key = shard_key(shard)});
    } else {
      if (own == nullptr || leaving_ || !should_be_mine(shard)) continue;
      if (const auto owner = owners_.find(shard); owner != owners_.end()) {
        if (owner->second.stray_revision == 0) continue;
        // Remove the key first: then the new one gets a fence that no owner had before.
        change.compares.push_back(modified_at(shard_key(shard), owner->second.stray_revision));
        change.success.emplace_back(Delete{.key = shard_key(shard)});
        txn.success.emplace_back(std::move(change));
        continue;
      }
      if (!CONCLAVE_PLANTED(take_without_look)) change.compares.push_back(absent(shard_key(shard)));
      // Once this member has left, the request does nothing, however late it comes.
      if (!CONCLAVE_PLANTED(take_after_leaving)) {
        change.compares.push_back(modified_at(member_key_, own->mod_revision));
      }
      change.success.emplace_back(
          Put{.key = shard_key(shard), .value = fields.encode(), .lease = config_.lease});
    }
    txn.success.emplace_back(std::move(change));
  }
}

void ShardsMachine::depart(Txn& txn) {
  const Member* own = me();
  if (own != nullptr) {
    Txn change;
    change.compares.push_back(created_at(member_key_, own->create_revision));
    change.success.emplace_back(Delete{.key = member_key_});
    txn.success.emplace_back(std::move(change));
  }
  take_and_give(txn);
  if (!txn.success.empty()) return;
  out_ = true;
  actions_.emplace_back(OutOfGroup{});
}

void ShardsMachine::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer) {
  if (request != request_ || !asking_) return;
  asking_ = false;
  if (answer) {
    backoff_.reset();
    const bool changed = std::ranges::any_of(answer->results, [](const OpResult& result) {
      return std::get<TxnResult>(result).succeeded;
    });
    // If no condition held, the mirror was behind the store: decide again after its next change.
    done_at_ = changed ? answer->revision : revision_ + 1;
    wait_until_ = changed ? Instant::max() : now + kPatience;
  } else {
    done_at_ = std::numeric_limits<std::int64_t>::max();
    wait_until_ = now + backoff_.next();
  }
  act(now);
}

Instant ShardsMachine::timer() const {
  if (out_) return Instant::max();
  if (asking_) return mirror_.timer();
  if (revision_ < done_at_) return std::min(mirror_.timer(), wait_until_);
  const Member* own = me();
  const bool joining = own != nullptr && !own->ready && !leaving_;
  return joining ? std::min(mirror_.timer(), ready_at_) : mirror_.timer();
}

std::vector<ShardsAction> ShardsMachine::take_actions() {
  return std::exchange(actions_, {});
}

}  // namespace conclave::shards
