#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "conclave/raft/types.h"

namespace conclave::raft {

struct LogPosition {
  Term term = 0;
  Index index = 0;

  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};

// This node's log in memory: the entries above the compaction point, with four marks.
//
//   compacted <= applied <= committed <= last
//                persisted <= last
//
// `persisted` is the last index up to which this node's disk is known to hold the log as it is
// here. It falls back when entries are overwritten.
//
// `settled` is the last committed index that may be applied and told to others. It stops before a
// configuration change until the disk has a commit index that covers the change: a restarted node
// counts votes by the configuration that it knows to be committed, and after a removal the old
// configuration may need the vote of a member that is gone. Not thread-safe.
class Log {
 public:
  // `entries` are those on disk. Ends the process if they have a gap.
  Log(LogPosition compacted, std::vector<Entry> entries, Index committed, Index applied);

  LogPosition compacted() const { return compacted_; }
  Index first_index() const { return compacted_.index + 1; }
  Index last_index() const { return compacted_.index + entries_.size(); }
  Term last_term() const { return entries_.empty() ? compacted_.term : entries_.back().term; }
  Index committed() const { return committed_; }
  Index applied() const { return applied_; }
  Index persisted() const { return persisted_; }
  Index settled() const { return unsettled_.empty() ? committed_ : unsettled_.front() - 1; }

  // Empty for an index below the compaction point or above the last entry.
  std::optional<Term> term_at(Index index) const;
  bool matches(LogPosition position) const { return term_at(position.index) == position.term; }
  // Whether a log that ends at `last` is at least as up to date as this one (paper, 5.4.1).
  bool up_to_date(LogPosition last) const;
  const Entry& at(Index index) const;
  // Copies the entries of [from, to], but stops where the payloads would exceed max_bytes; the
  // first entry is always included.
  std::vector<Entry> slice(Index from, Index to, std::uint64_t max_bytes) const;
  std::uint64_t payload_bytes(Index from, Index to) const;
  // The size of all payloads in memory.
  std::uint64_t payload_bytes() const { return payload_bytes_; }
  // Returns the last position at or below `index` whose term is at most `term` (with term 0 if it
  // is compacted). Probing skips the entries after it, which cannot match the other node's log.
  LogPosition last_not_above(Index index, Term term) const;
  bool has_config_change(Index from, Index to) const;
  // The index of the second to last uncommitted configuration change; 0 if there are fewer than
  // two.
  Index last_config_change_but_one() const;

  void append(Entry entry);  // entry.index must be last_index() + 1
  // Drops the entries from `from` on. None of them may be committed.
  void truncate(Index from);
  void commit_to(Index index);
  void commit_persisted_to(Index index);
  void applied_to(Index index);
  void persisted_to(Index index);
  void compact(Index index);
  // Empties the log, which then begins after a snapshot that is not on disk yet.
  void restore(LogPosition snapshot);

 private:
  LogPosition compacted_;
  std::deque<Entry> entries_;
  std::uint64_t payload_bytes_ = 0;
  Index committed_;
  Index applied_;
  Index persisted_;
  std::deque<Index> unsettled_;  // committed changes of the configuration above `settled`
};

}  // namespace conclave::raft
