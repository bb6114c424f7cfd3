#include "conclave/replica/membership/elections.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::replica {
namespace {

// When the leader dies, the followers campaign one after another to avoid split votes. The first
// waits kCampaignWait, so that all have noticed; each further one waits kCampaignTurn longer.
constexpr Duration kCampaignWait = std::chrono::milliseconds(4);
constexpr Duration kCampaignTurn = std::chrono::milliseconds(8);
// A member backs off after it campaigns or sees another member campaign. The longest backoff starts
// at 1/20 of the election timeout and doubles three times. Without it, two members with slow disks
// would keep deposing each other.
constexpr int kCampaignPause = 20;
constexpr int kCampaignDoublings = 3;
// After this many tries raft's own election timer takes over: where votes take longer to be synced
// than the longest backoff, only that timer leaves an election enough time.
constexpr int kCampaignTries = 8;

}  // namespace

void Elections::tick(Instant now) {
  if (core_.has_leader() || led_at_ == Instant{}) led_at_ = now;
}

bool Elections::is_cut_off(Instant now) const {
  return !core_.has_leader() && led_at_ != Instant{} &&
         now - led_at_ > 3 * core_.options.election_timeout();
}

std::optional<Elections::Change> Elections::take_change() {
  const raft::LogPosition leader{core_.raft.term(), core_.raft.leader()};
  if (leader == last_leader_) return std::nullopt;
  last_leader_ = leader;
  has_known_leader_ = has_known_leader_ || core_.has_leader();
  const bool led = std::exchange(leads_, core_.leads());
  CONCLAVE_CHECK(!leads_ || !core_.raft.voteless(), "a member that leads has its vote");
  return Change{.began_to_lead = leads_ && !led, .ceased_to_lead = led && !leads_};
}

void Elections::leader_gone(raft::NodeId peer, Instant now) {
  if (core_.raft.leader() != peer || core_.leads()) return;
  core_.raft.forget_leader();
  campaigns_ = 0;
  campaign_at_ = now + kCampaignWait;
  for (const raft::NodeId voter : core_.raft.config().voters) {
    if (voter < core_.options.self.id && voter != peer) *campaign_at_ += kCampaignTurn;
  }
}

// The campaigns end only when there is a leader that can commit: a member that has just won may be
// deposed by another campaign.
void Elections::replace_leader(Instant now) {
  if (!campaign_at_) return;
  if (core_.is_ready() || campaigns_ >= kCampaignTries) {
    campaign_at_.reset();
  } else if (!core_.has_leader() && *campaign_at_ <= now) {
    core_.raft.campaign();
    campaign_at_ = now + campaign_wait();
  }
}

void Elections::give_way(const raft::Message& message, Instant now) {
  if (!campaign_at_) return;
  if (message.kind != raft::MessageKind::vote && message.kind != raft::MessageKind::pre_vote) {
    return;
  }
  if (!core_.raft.log().up_to_date({message.log_term, message.log_index})) return;
  campaign_at_ = std::max(*campaign_at_, now + campaign_wait());
}

void Elections::note_leaving(const raft::Message& message) {
  if (message.leaving) {
    leaving_.insert(message.from);
  } else {
    leaving_.erase(message.from);
  }
}

std::optional<Instant> Elections::next_campaign() const {
  return core_.has_leader() ? std::nullopt : campaign_at_;
}

Duration Elections::campaign_wait() {
  const Duration longest = core_.options.election_timeout() / kCampaignPause *
                           (1 << std::min(campaigns_, kCampaignDoublings));
  ++campaigns_;
  const auto half = static_cast<std::uint64_t>(longest.count() / 2);
  return longest / 2 + Duration(static_cast<std::int64_t>(core_.random.below(half + 1)));
}

void Elections::hand_over() {
  if (!core_.leads() || core_.raft.transferring_to() != 0) return;
  if (const raft::NodeId successor = best_successor(); successor != 0) {
    const auto begun = core_.raft.transfer_leadership(successor);
    CONCLAVE_CHECK(begun && core_.raft.transferring_to() == successor,
                   "the successor is another member that votes");
  }
}

Duration Elections::Wait::note(std::uint64_t oldest, Instant now) {
  if (oldest == 0 || oldest != job) *this = {oldest, now};
  return now - since;
}

// A leader whose log hangs applies and answers nothing, and one whose store hangs refuses all
// writes once its memory is full. Yet its heartbeats prevent an election. So it hands over when one
// sync or commit takes three election timeouts. It tolerates shorter delays, because the next
// leader's disk may be just as slow. The wait for the store counts only while this member leads:
// where all stores are slow, leaders would otherwise change at every tick, though they could serve.
void Elections::hand_over_if_disk_hangs(std::uint64_t ready_number, std::uint64_t batch_number,
                                        Duration time_for_batch, Instant now) {
  if (!core_.leads()) batch_number = 0;
  // A large batch is as large on every other member.
  const Duration longest = std::max(for_log_.note(ready_number, now),
                                    for_store_.note(batch_number, now) - time_for_batch);
  if (longest >= 3 * core_.options.election_timeout()) hand_over();
}

raft::NodeId Elections::best_successor() const {
  raft::NodeId best = 0;
  raft::Index best_match = 0;
  for (const auto& [id, progress] : core_.raft.progress()) {
    if (id == core_.options.self.id || !core_.raft.config().is_voter(id) || !progress.reachable ||
        progress.voteless || leaving_.contains(id)) {
      continue;
    }
    if (best != 0 && progress.match <= best_match) continue;
    best = id;
    best_match = progress.match;
  }
  return best;
}

}  // namespace conclave::replica
