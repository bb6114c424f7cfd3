#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "conclave/mirror/peer.h"
#include "conclave/mirror/target.h"

namespace conclave::mirror {

struct ClusterTargetOptions {
  std::string prefix{};     // of the copied keys
  bool replaces = false;    // begin also where there are keys that are no copy of this origin
  bool follows = true;      // false: the mirror ends after one copy
  std::uint64_t nonce = 0;  // different for each mirror
};

// Copies keys to a prefix in another cluster. A key of its own has the state, and changes in the
// same transaction as the copied keys. So no change is written twice or left out, even if answers
// are lost, and of two mirrors to the same prefix only the later one continues.
//
// Keys with a lease share one lease for each TTL. Its id follows from the prefix and the TTL, so
// the next mirror knows it, too.
class ClusterTarget final : public MirrorTarget {
 public:
  // The peers must outlive the target.
  ClusterTarget(Peer& target, Peer& source, ClusterTargetOptions options);

  Result<MirrorState> open(const MirrorOrigin& origin) override;
  Result<CopiedKeys> list(const Progress& progress) override;
  std::int64_t listed_at() const override { return listed_at_; }
  Result<Written> write(std::span<const Change> changes, const MirrorState& state) override;
  Result<void> check(bool counts) override;

  // One transaction of any etcd, unless it is configured otherwise, with room for the state.
  std::size_t changes_max() const override { return 100; }
  bool has_leases() const override { return true; }
  void keep_leases() override;
  Result<void> check_circle() override;

 private:
  Result<MirrorState> state_to_begin_with(const MirrorOrigin& origin);
  Result<void> wait_for_own_nonce();
  // The states of the mirrors that write to the source's prefix.
  Result<std::vector<MirrorState>> upstream_states();
  // Without the mirrors' own keys.
  Result<std::int64_t> count_keys();

  // Stores the state, together with the changes of `txn` and under its compares. nullopt: one of
  // these does not hold.
  Result<std::optional<std::int64_t>> commit(Txn txn, MirrorState state);
  Result<void> commit(const MirrorState& state);
  Result<void> read_many_others(MirrorState& state);
  Result<void> store_many_others(const std::shared_ptr<const std::set<Digest>>& others);
  void remove_many_others();
  Error why_not_ours(const std::vector<KeyValue>& state) const;
  Result<Txn> txn_of(std::span<const Change> changes);
  Result<Written> write_together(std::span<const Change> changes, const MirrorState& state);
  Result<Written> write_alone(const Change& change, const MirrorState& state);
  Result<Written> reread(std::span<const Change> changes);
  CopiedKey copied_key_of(const KeyValue& kv, Author author) const;

  LeaseId lease_for(std::chrono::seconds ttl) const;
  Result<void> grant(LeaseId lease);

  Peer& target_;
  Peer& source_;
  const ClusterTargetOptions options_;
  const std::string state_key_;
  const std::string list_key_;                         // of MirrorState::many_others
  std::shared_ptr<const std::set<Digest>> offered_{};  // to the target, which may have refused it
  bool has_list_ = false;                              // list_key_ may exist
  std::optional<std::string> stored_{};                // the value of the state key
  std::int64_t stored_at_ = 0;                         // its revision
  std::int64_t found_at_ = 0;  // its revision before open(); later writes are those of others
  std::int64_t listed_at_ = 0;
  MirrorState state_{};
  bool was_open_ = false;
  bool is_first_mirror_ = false;  // there was no state before this one
  std::int64_t transactions_ = 0;
  std::int64_t keys_ = 0;  // that the copy should have
  std::map<LeaseId, Instant> renewals_{};
  bool may_read_states_ = true;  // all of the source's
  std::set<std::uint64_t> via_{};
  bool tells_via_ = false;
};

}  // namespace conclave::mirror
