#include "conclave/replica/storage/corruption_checks.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace conclave::replica {
namespace {

constexpr RequestId kOwnRequest = std::numeric_limits<RequestId>::max();

HashChecks::Options check_options(const Core& core) {
  constexpr Duration kPatience = std::chrono::seconds(60);
  constexpr std::int64_t kFirstRevision = 1;
  // A new or recovering member has no data of its own to compare.
  const bool has_data =
      core.state.store().current_revision() > kFirstRevision && !core.options.repairs;
  return {core.options.corrupt_check_interval, core.options.initial_corrupt_check && has_data,
          kPatience, core.options.incarnation};
}

}  // namespace

CorruptionChecks::CorruptionChecks(Core& core, Proposals& proposals, Reads& reads)
    : core_(core), proposals_(proposals), reads_(reads), checks_(check_options(core)) {}

void CorruptionChecks::tick(Instant now) {
  if (core_.draining) return;
  HashChecks::View view;
  view.self = core_.options.self.id;
  // The leader starts no further checks while the alarm is raised: the operator already knows.
  view.leads =
      core_.leads() && core_.is_ready() && !core_.state.alarms().any(etcdserverpb::CORRUPT);
  const raft::ConfigState& config = core_.raft.config();
  view.members = config.voters;
  view.members.insert(config.learners.begin(), config.learners.end());
  view.revision = core_.state.store().current_revision();

  const HashChecks::Work work = checks_.next(view, now);
  for (const auto& [to, question] : work.questions) core_.send(to, question);
  for (const auto& [to, answer] : work.answers) core_.send(to, answer);
  for (const raft::NodeId member : work.differ) {
    Proposal proposal;
    *proposal.mutable_alarm_change() = alarm_change(etcdserverpb::CORRUPT, member);
    proposals_.propose_own(std::move(proposal), now);
  }
  if (!work.hash) return;
  request_.set_revision(*work.hash);
  response_.Clear();
  is_hashing_ = true;
  reads_.read_applied(kOwnRequest, api::HashKvCall{{&request_, &response_}}, now);
}

void CorruptionChecks::take_hash() {
  if (!is_hashing_) return;
  std::vector<Answer>& answers = core_.output.answers;
  const auto own = std::ranges::find(answers, kOwnRequest, &Answer::id);
  if (own == answers.end()) return;
  is_hashing_ = false;
  checks_.hashed(own->reply ? HashAnswer{0, response_.compact_revision(), response_.hash()}
                            : HashAnswer{0, HashAnswer::kNoHash, 0});
  answers.erase(own);
}

}  // namespace conclave::replica
