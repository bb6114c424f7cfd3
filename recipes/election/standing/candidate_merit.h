#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/election/standing/candidate_context.h"
#include "conclave/election/standing/candidate_memory.h"
#include "conclave/election/standing/candidate_role.h"

namespace conclave::election {

// How good a candidate's data is: its position, and which terms it has followed. From that and from
// what the cluster remembers, this class decides whether a healthy candidate has to stay out of the
// queue. It asks the service for its position, and sends nothing to the store.
class CandidateMerit {
 public:
  // What the candidate's place in the queue has to do with it.
  struct Placement {
    std::string entry_key{};
    std::string queue_key{};  // empty: it is not in the queue
    bool catches_up = false;  // it has been demoted, and waits for its successor
    Instant may_enter_at{};   // after a lost session
    Instant deadline = Instant::max();
  };

  CandidateMerit(CandidateContext& context, const CandidateMemory& memory,
                 const CandidateRole& role);

  void on_position(Rank position, std::uint64_t serial);
  void on_following(TermId term, bool succeeded);
  // Only a reading that begins from now on describes the service's data.
  void on_hook_ended() { after_hook_serial_ = asked_serial_ + 1; }
  void on_session_opened() { first_ttl_ends_.reset(); }
  // Call it before anything below, whenever an input has come.
  void advance(Instant now, const Placement& placement);

  // Why the candidate must stay out of the queue; empty: it need not.
  const std::string& hindrance() const { return hindrance_; }
  // The role's entry with what this class adds, except for hindrance().
  Entry entry() const;
  Rank position() const {
    return facts_.is_unread || is_outdated() ? std::nullopt : facts_.position;
  }
  // See Entry::is_outdated.
  bool is_outdated() const;
  // Whether its position was read after the last term and its last hook had ended, or need not be.
  bool is_fresh() const;
  // The highest position of its own last term, once it has read its position after the demotion or
  // the pause.
  Rank final_position() const;
  // Whether its last position is too far below the mark. For a leader the mark is its own, so its
  // service has lost data.
  bool is_behind() const;
  // Whether a follower has data that this paused leader lacks, as after a promotion by hand.
  bool is_overtaken() const;

 private:
  void note_terms();
  void note_need_for_position(Instant now, const Snapshot& snapshot, const Placement& placement,
                              bool is_awaited);
  Rank best_follower_in(const Snapshot& snapshot) const;
  void judge(Instant now, const Snapshot& snapshot, const Placement& placement);
  void ask_for_position(Instant now);
  std::string find_hindrance(Instant now, const Snapshot& snapshot, const Placement& placement);

  CandidateContext& context_;
  const CandidateMemory& memory_;
  const CandidateRole& role_;
  Entry facts_;              // without the fields that the role sets
  bool has_moved_ = false;   // it has reported two different positions
  bool has_loaded_ = false;  // its record, which an earlier process may have left
  bool is_behind_ = false;
  bool is_judged_ = false;  // is_behind_ is about the latest reading
  std::string hindrance_;
  std::optional<Instant> first_ttl_ends_;

  TermId to_read_after_ = 0;             // the term whose end calls for a reading
  std::uint64_t needed_serial_ = 0;      // the first request that was made after that end
  std::uint64_t after_hook_serial_ = 0;  // the first one after the last hook
  std::uint64_t asked_serial_ = 0;       // of the latest request
  std::uint64_t answered_serial_ = 0;
  Instant ask_again_at_{};
  // At the end of a pause. It is taken before the leader reads its own position, so the leader can
  // be below it only if that follower has data from elsewhere.
  Rank best_follower_{};
  bool was_awaited_ = false;  // by a demoted leader, as its successor
};

}  // namespace conclave::election
