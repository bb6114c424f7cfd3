#include "conclave/pipe/leaders.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/text/base64.h"
#include "conclave/election/election.h"

namespace conclave::pipe_bridge {
namespace {

// The lease tells leaders apart whose revisions are equal, as they can be after a restore.
std::string version_of(const std::optional<Leader>& leader) {
  if (!leader) return "none";
  return std::to_string(leader->lease) + "-" + std::to_string(leader->mod_revision);
}

Json json_of_leader(const std::optional<Leader>& leader) {
  return leader ? Json{{"value", leader->value}, {"fence", leader->fence.revision}} : Json();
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
    calls.answer(call, Json{{"version", version_of(leader)}, {"leader", json_of_leader(leader)}});
  });
}

// `last` is the view that has the version `seen`, or else the empty one of a cache that has yet to
// hear from the cluster.
void await_view(Calls& calls, const Call& call, const LeaderCache& cache,
                const std::optional<std::string>& seen, const LeaderView& last) {
  cache.async_next(last, {.stop = call.stop}, [&calls, call, &cache, seen](const auto& view) {
    if (!view) return calls.answer(call, view.error());
    Json answer{{"leader", json_of_leader(view->leader)},
                {"state", view->state ? Json(base64(*view->state)) : Json()},
                {"current", view->current},
                {"problem", view->problem ? json_of(*view->problem) : Json()}};
    const std::string version = hex(digest_of(Output::line_of(answer)));
    if (version == seen) return await_view(calls, call, cache, seen, *view);
    answer["version"] = version;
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

Result<void> view_leader(Calls& calls, LeaderCaches& caches, const Call& call, Request& request) {
  const std::string name = request.needed_text("name");
  const std::optional<std::string> seen = request.text("seen");
  const LeaderCacheOptions options{.with_state = !request.flag("without_state")};
  if (Result<void> good = request.check(); !good) return good;
  const auto entry = caches.try_emplace({name, options.with_state}, calls.client(), name, options);
  await_view(calls, call, entry.first->second, seen, {});
  return {};
}

Result<void> publish_state(Calls& calls, const Holds& holds, const Call& call, Request& request) {
  std::string state = request.needed_bytes("state");
  const RequestId id = request.needed_number("while");
  if (Result<void> good = request.check(); !good) return good;
  if (!holds.has(id)) return Error{Errc::not_held, "the term has ended; nothing was published"};
  const Leadership* term = holds.term(id);
  if (term == nullptr) return Error{Errc::invalid_argument, "while must name a campaign"};
  term->async_publish(std::move(state), {.deadline = calls.request_deadline()},
                      [&calls, call](const Result<void>& done) {
                        calls.answer(call, done ? Result<Json>(Json::object()) : done.error());
                      });
  return {};
}

}  // namespace conclave::pipe_bridge
