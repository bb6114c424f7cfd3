#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/raft/types.h"

namespace conclave::replica {

// Asks a member to hash its data at a revision, like the call HashKV.
struct HashQuestion {
  std::uint64_t number = 0;
  std::int64_t revision = 0;

  friend bool operator==(const HashQuestion&, const HashQuestion&) = default;
};

// Two hashes of one revision are comparable only if their compact revisions are equal.
struct HashAnswer {
  // The value of compact_revision if there is no hash, for example because the revision is
  // compacted.
  static constexpr std::int64_t kNoHash = std::numeric_limits<std::int64_t>::min();

  std::uint64_t number = 0;  // of the question
  std::int64_t compact_revision = 0;
  std::uint32_t hash = 0;

  friend bool operator==(const HashAnswer&, const HashAnswer&) = default;
};

// Finds a member whose data differ from those of the others. With correct programs on sound
// hardware there is none.
//
// The leader regularly asks all members, itself among them. If more than half of them agree, the
// others are reported; if there is no such majority, member 0 stands for all of them, as in etcd.
// Besides, a member that starts with data asks the others once: it must not serve if at least as
// many differ from it as agree with it.
//
// Pure: the owner passes in time, answers and hashes, and carries out the Work that next() returns.
class HashChecks {
 public:
  struct Options {
    Duration interval{};    // between the leader's checks; zero: none
    bool at_start = false;  // of a member that has data and is not alone
    Duration patience{};    // a member that has not answered by then is left out
    // The number of the first request. It must differ in each run of the process, so that a late
    // response to an earlier run cannot match.
    std::uint64_t first_number = 0;
  };
  // The member's situation when it calls next().
  struct View {
    raft::NodeId self = 0;
    bool leads = false;
    std::set<raft::NodeId> members;
    std::int64_t revision = 0;
  };
  struct Work {
    std::vector<std::pair<raft::NodeId, HashQuestion>> questions;
    std::vector<std::pair<raft::NodeId, HashAnswer>> answers;
    std::optional<std::int64_t> hash;  // hash the data at this revision, then call hashed()
    std::vector<raft::NodeId> differ;  // raise the alarm for these
  };

  explicit HashChecks(const Options& options)
      : options_(options), starts_(options.at_start), next_number_(options.first_number) {}

  Work next(const View& view, Instant now);
  void receive(raft::NodeId from, const HashQuestion& question, Instant now);
  void receive(raft::NodeId from, const HashAnswer& answer);
  void hashed(const HashAnswer& hash);  // `number` is ignored

  // The check at the start has not ended.
  bool holds_back() const { return starts_; }
  // The check at the start found that this member's data differ. Errc::refused.
  const std::optional<Error>& failure() const { return failure_; }

 private:
  struct Round {
    std::uint64_t number = 0;
    std::int64_t revision = 0;
    std::set<raft::NodeId> members;
    Instant ends{};
    Instant asked{};
    std::map<raft::NodeId, HashAnswer> answers;
  };
  struct Asked {
    raft::NodeId by = 0;
    HashQuestion question;
    Instant at{};
  };

  // The members that can be compared with this one, by their hash.
  using Groups = std::map<std::uint32_t, std::vector<raft::NodeId>>;

  void send_answers(const View& view, Work& work);
  void begin_if_due(const View& view, Instant now);
  void ask(const View& view, Instant now, Work& work);
  void begin_hash(const View& view, Instant now, Work& work);
  Groups groups(raft::NodeId self) const;
  void judge_start(const View& view, Instant now);
  void judge(const View& view, Instant now, Work& work);

  const Options options_;
  bool starts_;
  std::optional<Error> failure_;
  std::optional<Instant> next_at_;
  std::uint64_t next_number_;
  std::optional<Round> round_;
  // The latest question of each member to this one, and the one whose hash is being computed.
  std::map<raft::NodeId, Asked> asked_;
  std::optional<Asked> hashing_;
  std::vector<std::pair<raft::NodeId, HashAnswer>> answers_;
};

}  // namespace conclave::replica
