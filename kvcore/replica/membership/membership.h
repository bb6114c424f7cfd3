#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/errors.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/base/level.h"
#include "conclave/base/result.h"
#include "conclave/raft/config.h"
#include "conclave/replica/proposal.pb.h"

namespace conclave::replica {

struct Member {
  std::uint64_t id = 0;
  std::string name;
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  bool learner = false;
  // A random number, drawn when the member's data directory was made. 0: the member has not
  // published it yet.
  std::uint64_t data_incarnation = 0;

  friend bool operator==(const Member&, const Member&) = default;
};

// Whether the first leader of a restored cluster has still to raise the revision to its clock.
enum class Dating : std::uint8_t {
  done,
  wanted,    // the restore has skipped revisions too, so a program that cannot do it may serve
  required,  // the stored membership has a version that such a program refuses
};

void show(const Member& member, etcdserverpb::Member& shown);
MemberRecord record_of(const Member& member);
Member member_of_record(const MemberRecord& record);

// The members of the cluster, as replicated state: raft's configuration, and what the members have
// published about themselves.
//
// A member that comes back with another data directory has lost the votes and entries that it
// promised to keep: it is ignored until it is removed and added again (see accepts()).
//
// Invariant: each member is kept under its own id, and is a learner exactly if raft's configuration
// says so. Nothing checks that the members match that configuration, because both come from
// the log, the store or a peer.
class Membership {
 public:
  // The membership of a new cluster.
  Membership() = default;
  explicit Membership(const std::vector<Member>& members);

  bool empty() const { return members_.empty(); }
  const Member* find(std::uint64_t id) const;
  bool removed(std::uint64_t id) const { return removed_.contains(id); }
  std::vector<Member> all() const;  // by id
  const raft::ConfigState& config() const { return config_; }
  // Grows with every change.
  std::uint64_t version() const { return version_; }
  // The level of the cluster, as far as an entry has recorded it; see LEVELS.md. It never falls.
  Level level() const { return level_; }
  void raise_level(Level level);
  Dating dating() const { return dating_; }
  void set_dating(Dating dating);
  // Whether there has ever been a second member, or a --force-new-cluster.
  bool has_had_others() const { return members_.size() > 1 || !removed_.empty(); }
  // Each --force-new-cluster begins a new lineage, and nothing passes between two of them, although
  // they have the same cluster id. 0: the cluster was never forced, or only by release 0.8 or
  // earlier. The number is kept among the ids of removed members, which every release hands on.
  std::uint64_t lineage() const;
  bool descends_from(std::uint64_t lineage) const;
  // The lineage that follows this one, for a random number.
  std::uint64_t next_lineage(std::uint64_t random) const;
  bool has_peer_url(std::string_view url, std::uint64_t except = 0) const;

  // Whether to accept messages from member `id`. An unknown member is accepted, because the local
  // log may not have the entry that added it yet.
  bool accepts(std::uint64_t id, std::uint64_t data_incarnation) const;

  // `config`: raft's configuration after the change.
  void apply(const MemberChange& change, const raft::ConfigState& config);
  void set_config(const raft::ConfigState& config);
  // Refusal: unhealthy, if the member has another data directory than before.
  api::Reply<void> apply(const MemberPublish& publish);

  // Drops all members but `self`, which votes. For a cluster whose other members are lost for good.
  // `lineage` is a next_lineage(), or 0 to keep the present one.
  void keep_only(const Member& self, std::uint64_t lineage);

  // Becomes the membership of a snapshot. This counts as a change.
  void take_over(Membership&& other);

  // Returns the record to be stored, if the membership changed since the last call.
  std::optional<std::string> take_write();
  std::string encode() const;
  // Errc::corrupt: the record was not written by encode(), or is damaged. Errc::refused: it has an
  // unknown version.
  Result<void> restore(std::string_view stored);

 private:
  void changed();
  bool is_consistent() const;

  std::map<std::uint64_t, Member> members_;
  std::set<std::uint64_t> removed_;
  raft::ConfigState config_;
  Level level_ = kFirstLevel;
  Dating dating_ = Dating::done;
  std::uint64_t version_ = 0;
  bool unsaved_ = false;
};

}  // namespace conclave::replica
