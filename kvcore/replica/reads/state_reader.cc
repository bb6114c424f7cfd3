#include "conclave/replica/reads/state_reader.h"

#include <string>

#include "conclave/api/server_name.h"
#include "conclave/api/version.h"
#include "conclave/replica/membership/cluster_level.h"

namespace conclave::replica {

api::Reply<void> StateReader::read(const api::StatusCall& call, Instant) const {
  etcdserverpb::StatusResponse& response = *call.response;
  core_.fill_current_header(response.mutable_header());
  response.set_version(std::string(api::kApiVersion));
  api::set_server_name(response);
  api::StatusLevels levels{.cluster = cluster_level(core_.state),
                           .members = {{core_.options.self.id, core_.options.level}}};
  for (const Member& member : core_.state.membership().all()) {
    const Level level = core_.peer_levels.present(member.id);
    if (level != kUnknownLevel) levels.members.emplace(member.id, level);
  }
  api::set_levels(levels, response);
  response.set_storageversion(std::string(api::kStorageVersion));
  response.mutable_downgradeinfo()->set_enabled(false);
  response.set_dbsize(static_cast<std::int64_t>(checkpoints_.size_bytes()));
  response.set_dbsizeinuse(static_cast<std::int64_t>(checkpoints_.size_in_use_bytes()));
  response.set_dbsizequota(static_cast<std::int64_t>(core_.options.quota_bytes));
  response.set_leader(core_.raft.leader());
  response.set_raftindex(core_.raft.log().committed());
  response.set_raftterm(core_.raft.term());
  response.set_islearner(core_.raft.config().is_learner(core_.options.self.id));
  response.set_raftappliedindex(core_.state.applied_index());
  list_errors(response);
  if (core_.is_disk_slow && !core_.stall.any()) response.add_warnings(describe_slow_disk());
  for (const std::string& name : core_.missing_links) {
    response.add_warnings(
        "it has no connection with " + name +
        ", which runs, so the cluster may not survive the loss of another member; "
        "check the route and the firewall between the two");
  }
  return {};
}

void StateReader::list_errors(etcdserverpb::StatusResponse& response) const {
  if (!core_.has_leader()) {
    response.add_errors(std::string(api::text_of(api::Refusal::no_leader).text));
  }
  if (core_.stall.any()) response.add_errors(describe(core_.stall));
  etcdserverpb::AlarmResponse raised;
  core_.state.alarms().list(etcdserverpb::NONE, raised);
  for (const auto& alarm : raised.alarms()) response.add_errors(text_of(alarm));
}

// As in etcd this header has no revision.
api::Reply<void> StateReader::read(const api::MemberListCall& call, Instant) const {
  core_.fill_header(call.response->mutable_header());
  for (const Member& member : core_.state.membership().all()) {
    show(member, *call.response->add_members());
  }
  return {};
}

api::Reply<void> StateReader::read(const api::SnapshotRightCall& call, Instant) const {
  core_.fill_current_header(call.response->mutable_header());
  return {};
}

api::Reply<void> StateReader::read(const api::AlarmCall& call, Instant) const {
  core_.fill_current_header(call.response->mutable_header());
  core_.state.alarms().list(call.request->alarm(), *call.response);
  return {};
}

}  // namespace conclave::replica
