#include "conclave/client/core/settings_check.h"

#include <algorithm>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/core/cluster_check.h"

namespace conclave::client {
namespace {

constexpr std::string_view kMemberListMethod = "/etcdserverpb.Cluster/MemberList";
constexpr Duration kVisitTime = std::chrono::seconds(3);
constexpr Duration kWarningInterval = std::chrono::hours(24);

}  // namespace

SettingsCheck::SettingsCheck(StoreCore& core, ChannelFactory& factory,
                             std::function<CertificateState()> certificate,
                             std::function<void(const std::string&)> warn)
    : core_(core),
      factory_(factory),
      read_certificate_(std::move(certificate)),
      warn_(std::move(warn)),
      given_(core.endpoints().names(core.endpoints().given())),
      visits_(given_.size()),
      began_(core.executor().now()) {
  tick_timer_.set(core.executor(), began_ + kTick, [this] { tick(); });
}

void SettingsCheck::tick() {
  const Instant now = core_.executor().now();
  tick_timer_.set(core_.executor(), now + kTick, [this] { tick(); });
  const Endpoints::Index current = core_.endpoints().current();
  if (std::exchange(endpoint_, current) == current && now < due_) return;
  due_ = now + std::min((now - began_) / 2, kLongestPause);
  check_certificate();
  // With only one endpoint, a warning about its member's removal would come too late.
  if (visits_.size() > 1 && core_.dialer().connected()) list_members();
}

void SettingsCheck::check_certificate() {
  const Instant now = core_.executor().now();
  const CertificateState before = std::exchange(certificate_, read_certificate_());
  if (before.version != 0 && before.version != certificate_.version) visit_endpoints();
  if (certificate_.warning.empty()) return;
  if (certificate_.warning == before.warning && now < warned_at_ + kWarningInterval) return;
  warned_at_ = now;
  warn_(certificate_.warning + "; without a new one, the next connection after that time fails");
}

// The request bypasses the Caller, so that its failure is not reported as a failed call.
void SettingsCheck::list_members() {
  core_.endpoints().channel(endpoint_).unary(
      kMemberListMethod, {}, core_.caller().token(), core_.executor().now() + kTick,
      [this, alive = std::weak_ptr(alive_)](const CallStatus& status, std::string_view bytes) {
        etcdserverpb::MemberListResponse reply;
        if (alive.expired() || status.code != 0 || !reply.ParseFromString(std::string(bytes)))
          return;
        std::set<std::uint64_t> members;
        for (const etcdserverpb::Member& member : reply.members()) members.insert(member.id());
        if (std::exchange(members_, members) != members) visit_endpoints();
      });
}

void SettingsCheck::visit_endpoints() {
  if (visit_timer_.is_set()) return;
  visit_timer_.set(core_.executor(), core_.executor().now() + kVisitTime, [this] { end_visits(); });
  for (std::size_t i = 0; i < visits_.size(); ++i) {
    Result<std::unique_ptr<Channel>> channel = factory_.open(given_[i]);
    if (!channel) continue;
    Visit& visit = visits_[i];
    const auto on_reply = [this, &visit](std::string_view reply) {
      const std::optional<ResponseHeader> identity = identity_in(reply);
      // A proxy or another cluster's member was never listed, so do not report it as removed.
      if (identity)
        visit.member_id = members_.contains(identity->member_id) ? identity->member_id : 0;
      visit.stream.reset();  // this destroys the running callback, so it comes last
    };
    visit.channel = *std::move(channel);
    visit.stream = visit.channel->open(kIdentityMethod, "", {on_reply, [](const CallStatus&) {}});
    visit.stream->send(identity_request());
  }
}

void SettingsCheck::end_visits() {
  for (std::size_t i = 0; i < visits_.size(); ++i) {
    Visit& visit = visits_[i];
    visit.stream.reset();
    visit.channel.reset();
    if (visit.member_id == 0 || members_.contains(visit.member_id)) continue;
    visit.member_id = 0;
    const bool has_learned = core_.endpoints().rotation().size() > given_.size();
    warn_("the member at " + given_[i] +
          " has been removed from the cluster. Unless its successor gets that address, " +
          (has_learned ? "update the endpoints before this process starts again"
                       : "restart this process with the new endpoints before the other members are "
                         "replaced"));
  }
}

}  // namespace conclave::client
