#include "conclave/replica/leases/lease_driver.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/text/numbers.h"

namespace conclave::replica {
namespace {

using api::Refusal;

constexpr std::size_t kExpiriesPerEntry = 1000;
constexpr std::int64_t kExpiryWaitMaxMs = 60'000;
// If a leader dies, the cluster time since its last timestamp may be lost, so leases can expire
// this much later.
constexpr std::int64_t kTimestampIntervalMs = 500;

}  // namespace

// Retries renewals after an election timeout, since their proposal may not have reached the leader.
void LeaseDriver::tick(Instant now) {
  const auto begun = keeper_.renewal_begun();
  if (begun && now - *begun > core_.options.election_timeout()) keeper_.restart();
}

void LeaseDriver::propose_due(Instant now) {
  expiry_check_at_.reset();
  if (!core_.may_send()) return;
  if (auto renew = keeper_.begin_renewal(proposals_.next_sequence(), now)) {
    Proposal proposal;
    proposal.mutable_lease_renew()->Swap(&*renew);
    if (!proposals_.propose_own(std::move(proposal), now)) abandon(Refusal::too_many_requests);
  }
  if (!core_.leads()) return;
  // Until a new leader has applied all entries of earlier terms, it may not know of a renewal.
  if (!keeper_.may_expire() || !core_.is_ready() || core_.draining) return;
  if (core_.state.alarms().any(etcdserverpb::CORRUPT)) return;
  core_.clock.advance(now);
  log_timestamp(now);
  propose_expiries(now);
}

void LeaseDriver::propose_expiries(Instant now) {
  const std::optional<std::int64_t> first_ms = core_.state.lessor().next_expiry_ms();
  if (!first_ms) return;
  // Timestamps are rounded down to milliseconds, so a lease may have been granted up to a
  // millisecond after the timestamp of its entry. Wait that long, or it could expire early.
  const std::int64_t passed_ms = core_.clock.now_ms() - 1;
  if (*first_ms > passed_ms) {
    // The longest TTL would overflow an Instant.
    expiry_check_at_ =
        now + std::chrono::milliseconds(std::min(*first_ms - passed_ms, kExpiryWaitMaxMs));
    return;
  }
  const std::vector<std::int64_t> due = core_.state.lessor().due(passed_ms, kExpiriesPerEntry);
  Proposal proposal;
  proposal.mutable_lease_expire()->mutable_ids()->Add(due.begin(), due.end());
  if (const auto sequence = proposals_.propose_own(std::move(proposal), now)) {
    keeper_.begin_expiry(*sequence);
  }
}

void LeaseDriver::log_timestamp(Instant now) {
  if (core_.state.lessor().size() == 0) return;
  const std::int64_t last_ms = std::max(core_.state.cluster_time_ms(), logged_ms_);
  if (core_.clock.now_ms() < last_ms + kTimestampIntervalMs) return;
  logged_ms_ = core_.clock.now_ms();
  Proposal timestamp;
  timestamp.mutable_lease_renew();  // of no lease
  proposals_.propose_own(std::move(timestamp), now);
}

std::optional<Instant> LeaseDriver::next_deadline() const {
  if (!core_.may_send()) return std::nullopt;
  const std::optional<Instant> renewal = keeper_.next_renewal();
  if (!renewal) return expiry_check_at_;
  return std::min(*renewal, expiry_check_at_.value_or(Instant::max()));
}

void LeaseDriver::leader_changed() {
  keeper_.restart();
}

void LeaseDriver::begin_to_lead(Instant now) {
  logged_ms_ = 0;
  core_.clock.start_leading(time_before_leading(), now);
}

// Returns the cluster time at which this new leader resumes. It trusts a heartbeat's timestamp only
// if the sender also wrote the last entry before this term. Otherwise another member may have led
// in between, and renewed leases at an earlier cluster time.
std::int64_t LeaseDriver::time_before_leading() const {
  const raft::Log& log = core_.raft.log();
  std::int64_t time_ms = core_.state.cluster_time_ms();
  raft::Index index = log.last_index();
  while (index > log.compacted().index && log.term_at(index) == core_.raft.term()) --index;
  const bool led_last = log.term_at(index) == leader_time_.term;
  if (led_last) time_ms = std::max(time_ms, leader_time_.time_ms);
  // Timestamps grow along the log, so the last one is the highest.
  for (; index > core_.state.applied_index(); --index) {
    Proposal proposal;
    if (log.at(index).kind != raft::EntryKind::normal || log.at(index).payload.empty()) continue;
    if (!parse_proposal(log.at(index).payload, proposal)) continue;
    return std::max(time_ms, proposal.cluster_time_ms());
  }
  return time_ms;
}

void LeaseDriver::note_leader_time(const raft::Message& message) {
  if (message.kind != raft::MessageKind::heartbeat || message.context.empty()) return;
  const auto time_ms = parse_integer<std::int64_t>(message.context);
  if (time_ms) leader_time_ = std::max(leader_time_, {message.term, *time_ms});
}

void LeaseDriver::refused(std::uint64_t sequence) {
  if (keeper_.is_renewing(sequence)) keeper_.restart();
}

void LeaseDriver::applied(const Proposal& proposal, const StateMachine::Outcome& outcome) {
  keeper_.finish_expiry(proposal.sequence());
  if (proposal.has_lease_expire()) expiry_check_at_ = Instant{};  // at once: more may be due
  const auto& ids = proposal.lease_renew().ids();
  if (ids.empty()) return;
  const std::vector<LeaseKeeper::Renewal> renewals = keeper_.finish_renewal(proposal.sequence());
  const auto count = static_cast<std::size_t>(ids.size());
  CONCLAVE_CHECK(renewals.size() <= count, "an entry carries the renewals that it answers");
  const std::size_t answered = count - renewals.size();
  for (std::size_t i = 0; i < renewals.size(); ++i) {
    etcdserverpb::LeaseKeepAliveResponse& response = *renewals[i].response;
    core_.fill_current_header(response.mutable_header());
    response.set_id(renewals[i].lease);
    response.set_ttl(outcome.renewed[answered + i].ttl_s);
    core_.answer(renewals[i].id, {});
  }
}

void LeaseDriver::expire(Instant now) {
  if (keeper_.overdue(now)) abandon(Refusal::timeout);
}

void LeaseDriver::abandon(Refusal refusal) {
  for (const RequestId id : keeper_.take_all()) core_.answer(id, refusal);
}

}  // namespace conclave::replica
