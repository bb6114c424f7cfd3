#include "conclave/replica/core.h"

#include <algorithm>
#include <utility>

#include "conclave/replica/membership/cluster_start.h"

namespace conclave::replica {
namespace {

raft::Options raft_options(const Options& options) {
  raft::Options result;
  result.id = options.self.id;
  result.election_ticks = options.election_ticks;
  result.heartbeat_ticks = options.heartbeat_ticks;
  result.copies_committed = false;
  result.answers_commit_notices = false;
  result.pre_vote = options.pre_vote;
  result.max_uncommitted_bytes = options.max_uncommitted_bytes;
  return result;
}

}  // namespace

Core::Core(Options options_, raft::InitialState initial, StateMachine state_, Random random_)
    : options(std::move(options_)),
      random(random_),
      raft(raft_options(options), std::move(initial), Random(random.next())),
      state(std::move(state_)),
      clock(options.election_timeout()) {
  clock.observe(state.cluster_time_ms());
  state.store().set_held_events_max(options.held_events_max);
}

// A client may repeat a write that was refused, so one that was carried out must never seem to be.
void Core::answer_carried_out(Answer answer) {
  const bool has_failed = carried_out.erase(answer.id) > 0 && !answer.reply;
  if (has_failed) {
    answer.reply = answer.reply == api::Refusal::response_too_large
                       ? api::Refusal::done_but_response_too_large
                       : api::Refusal::timeout;
  }
  (is_own_call(answer.id) ? own_answers : output.answers).push_back(answer);
}

bool Core::is_grouped() const {
  const raft::ConfigState& config = raft.config();
  return config.voters.size() + config.learners.size() > 1 || !config.contains(options.self.id);
}

// A founder that starts late knows the members, but lacks all that the others have written. It has
// that once it has applied a snapshot, or the entry with which it has published itself.
bool Core::has_data() const {
  if (is_undated() || awaits_auth()) return false;
  const Member* self = state.membership().find(options.self.id);
  if (self != nullptr && self->data_incarnation == options.self.data_incarnation) return true;
  const raft::Index base = raft.log().compacted().index;
  return !is_grouped() || (base > kFounding.index && base <= state.applied_index());
}

// Members publish themselves after the first leader's own entries. So this wait also ends under a
// leader that lacks the option, and never begins again. A member that is alone has no need to
// publish itself, but `auth disable` takes its accounts beyond the revisions of those entries.
bool Core::awaits_auth() const {
  constexpr std::uint64_t kFirstAccountsRevision = 4;
  const auth::Accounts& accounts = state.accounts();
  const Membership& members = state.membership();
  if (!options.initial_auth || accounts.enabled() || state.store().current_revision() > 1) {
    return false;
  }
  return members.has_had_others() ? std::ranges::none_of(members.all(), &Member::data_incarnation)
                                  : accounts.revision() <= kFirstAccountsRevision;
}

void Core::fill_header(etcdserverpb::ResponseHeader* header) const {
  header->set_cluster_id(options.cluster_id);
  header->set_member_id(options.self.id);
  header->set_raft_term(raft.term());
}

void Core::fill_current_header(etcdserverpb::ResponseHeader* header) const {
  fill_header(header);
  header->set_revision(state.store().current_revision());
}

}  // namespace conclave::replica
