#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/shards/shard_member.h"
#include "conclave/shards/share.h"
#include "conclave/store/lasting_refusal.h"
#include "conclave/store/store.h"

namespace conclave::shards {

struct ShardsConfig {
  std::string group{};
  std::string name{};
  std::int64_t shards = 0;
  Duration join_delay{};
  LeaseId lease = 0;        // of the session
  std::uint64_t nonce = 0;  // never the same for two members
};

// The shards of this member; reported whenever they change.
struct Owned {
  std::vector<OwnedShard> shards{};
};
// The member has left or cannot join, and owns no shards. A request that creates its key may still
// be in flight.
struct OutOfGroup {
  std::optional<Error> refused{};
};

// The machine of one member of a group. The group's keys, all on leases of their sessions:
//
//   +shards/<group>/member/<id>      name, shards, and ready=1 once it counts
//   +shards/<group>/shard/<number>   member: the id of its owner
//
// Each shard has a single key, and so at most one owner. The key's create revision is the owner's
// fence. The machine follows the keys, computes the desired assignment, and reconciles the two. It
// takes a shard that has no owner, and gives one back when the user has stopped working on it.
// Every write is conditional, so a delayed write has no effect.
//
// The work for a change follows what has changed and this member's own share: the assignment is
// computed only when the members that count have changed.
class ShardsMachine final : public machine::FollowingMachine<machine::SendTxn, Owned, OutOfGroup> {
 public:
  explicit ShardsMachine(ShardsConfig config);

  // The user has stopped working on the shard.
  void give_back(Instant now, const OwnedShard& shard);
  // The user has stopped working on all shards.
  void leave(Instant now);

  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_timer(Instant now) override;

  Instant timer() const;

  const std::string& member_key() const { return member_key_; }
  std::string shard_key(std::int64_t shard) const;
  // Whether a transaction may still take effect, and so create the member's key.
  bool has_write_in_doubt() const { return asking_ || has_unanswered_write_; }

 private:
  struct Member {
    std::string name;
    std::int64_t shards = 0;
    bool ready = false;
    std::int64_t create_revision = 0;
    std::int64_t mod_revision = 0;
  };
  struct Owner {
    std::string member;
    std::int64_t create_revision = 0;
    LeaseId lease = 0;
    // The key's mod revision if it has no lease, else 0. Such a key belongs to no member and never
    // expires, so the machine has to delete it.
    std::int64_t stray_revision = 0;
  };
  struct Mine {
    std::int64_t create_revision = 0;
    bool given_back = false;
    bool asked_for = false;  // the user is told that another member should have it
  };

  void take_updates(Instant now) override;
  void take(Instant now, const machine::Loaded& loaded) override;
  void take(Instant now, const machine::Advanced& advanced) override;
  void take(Instant now, const machine::FollowFailed& failed) override;
  void learn(const std::string& key, const KeyValue* kv);
  void learn_member(const std::string& id, const KeyValue* kv);
  void decide(Instant now);
  bool has_other_number() const;
  void report();

  void act(Instant now);
  void enter(Instant now, Txn& txn);
  void replace_predecessor(Txn& change) const;
  Txn removal_of(std::int64_t shard) const;
  void give(Txn& txn) const;
  void take_free(Txn& txn) const;
  void probe_for_room(Txn& txn);
  void depart(Txn& txn);
  const Member* me() const;

  const ShardsConfig config_;
  const std::string prefix_;
  const std::string id_;
  const std::string member_key_;
  bool loaded_ = false;
  bool leaving_ = false;
  bool out_ = false;
  std::int64_t revision_ = 0;              // the revision of the maps below
  std::map<std::string, Member> members_;  // by id
  std::map<std::int64_t, Owner> owners_;   // by shard
  std::int64_t members_with_other_number_ = 0;
  Share share_;
  // What decide() has yet to look at.
  bool members_changed_ = false;
  std::set<std::int64_t> shards_changed_;
  std::map<std::int64_t, Mine> mine_;
  std::vector<OwnedShard> reported_;

  Instant ready_at_ = Instant::max();
  bool has_counted_ = false;  // this member has been ready
  bool asking_ = false;
  bool has_unanswered_write_ = false;
  bool probing_ = false;  // the transaction under way only tests whether the store takes puts
  std::uint64_t request_ = 0;
  // The machine waits for the follower to reach this revision, which includes the last transaction,
  // before it acts again.
  std::int64_t done_at_ = 0;
  Instant wait_until_ = Instant::min();
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal refusal_;
};

}  // namespace conclave::shards
