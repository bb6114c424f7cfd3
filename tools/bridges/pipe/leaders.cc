#include "conclave/pipe/leaders.h"

#include <memory>
#include <optional>
#include <string>

#include "conclave/election/election.h"

namespace conclave::pipe_bridge {
namespace {

// The lease tells leaders apart whose revisions are equal, as they can be after a restore.
std::string version_of(const std::optional<Leader>& leader) {
  if (!leader) return "none";
  return std::to_string(leader->lease) + "-" + std::to_string(leader->mod_revision);
}

void await_leader(Calls& calls, const Call& call, const std::shared_ptr<Observer>& observer,
                  const std::optional<std::string>& seen) {
  AsyncOptions wait{.stop = call.stop};
  if (!seen) wait.deadline = calls.request_deadline();
  observer->async_next(wait, [&calls, call, observer, seen](const Result<LeaderChange>& change) {
    if (!change && change.error().code == Errc::timed_out) {
      return calls.answer(call,
                          Error{Errc::unavailable, "cannot read the leader of " + call.name +
                                                       ": no answer from the cluster in time"});
    }
    if (!change) return calls.answer(call, change.error());
    const std::optional<Leader>& leader = change->leader;
    if (version_of(leader) == seen) return await_leader(calls, call, observer, seen);
    Json answer{{"version", version_of(leader)}, {"leader", nullptr}};
    if (leader) answer["leader"] = {{"value", leader->value}, {"fence", leader->fence.revision}};
    calls.answer(call, answer);
  });
}

}  // namespace

Result<void> read_leader(Calls& calls, Call& call, Request& request) {
  call.name = request.needed_text("name");
  const std::optional<std::string> seen = request.text("seen");
  if (Result<void> good = request.check(); !good) return good;
  await_leader(calls, call,
               std::make_shared<Observer>(Election::observe(calls.client(), call.name)), seen);
  return {};
}

}  // namespace conclave::pipe_bridge
