#include "conclave/node/member_status.h"

#include <chrono>
#include <utility>

#include "conclave/replica/membership/promotion.h"

namespace conclave::server {

void MemberStatus::update(const replica::Replica& replica, bool has_failed, Instant now) {
  if (!has_joined_ || replica.raft().is_halted()) {
    has_joined_ = replica.readiness().is_reached();
    const std::lock_guard lock(mutex_);
    why_not_joined_ = replica.readiness().obstacle();
  }
  needs_credentials.store(replica.needs_credentials(), std::memory_order_release);
  // Until the member may serve, it may still have to apply the entry that turns authentication on.
  const front::Login otherwise = replica.may_serve() ? front::Login::off : front::Login::unknown;
  login.store(replica.state().accounts().enabled() ? front::Login::on : otherwise,
              std::memory_order_release);
  const bool awaits_vote = replica.is_learner() && replica::has_late_vote(replica.raft().id());
  is_ready.store(!has_failed && !awaits_vote && replica.may_serve(), std::memory_order_release);
  has_leader.store(replica.accepts_leader_calls(now), std::memory_order_release);
  is_cut_off.store(replica.is_cut_off(now), std::memory_order_release);
  is_learner.store(replica.is_learner(), std::memory_order_release);
  const raft::NodeId leader = replica.raft().leader();
  if (leader == 0 && updated_at_ != Instant()) without_leader_ += now - updated_at_;
  updated_at_ = now;
  if (std::exchange(last_leader_, leader) != leader && leader != 0) ++leader_changes_;
}

std::string MemberStatus::why_not_joined() const {
  const std::lock_guard lock(mutex_);
  return why_not_joined_;
}

void MemberStatus::report_changes(const replica::Replica& replica,
                                  const std::function<void(const std::string&)>& notice) {
  const bool is_short = replica.state().alarms().any(etcdserverpb::NOSPACE);
  if (std::exchange(is_short_of_space_, is_short) != is_short) {
    notice(is_short ? "the alarm NOSPACE is raised: puts and new leases are refused"
                    : "the alarm NOSPACE is cleared: puts and new leases are accepted again");
  }
  if (std::exchange(abdications_, replica.abdications()) != replica.abdications()) {
    notice(
        "this member steps down as Raft leader, because its network carries heartbeats but "
        "not entries; check its MTU and its firewall");
  }
  const replica::Stall before = std::exchange(stall_, replica.stall());
  if (stall_ == before) return;
  if (stall_.any() && before.any() && describe(stall_) == describe(before)) return;
  notice(stall_.any() ? "this member is " + describe(stall_) : "this member is no longer stalled");
}

void MemberStatus::write_metrics(MetricsText& text) const {
  text.counter("etcd_server_leader_changes_seen_total", "Leaders that this member has followed.",
               leader_changes_);
  text.counter("conclave_without_leader_seconds_total", "Time without a known leader.",
               std::chrono::duration<double>(without_leader_).count());
}

}  // namespace conclave::server
