#include "conclave/pipe/leaders.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/text/base64.h"
#include "conclave/election/election.h"
#include "conclave/machine/actions.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::pipe_bridge {
namespace {

// Whether the key is a real candidate's: it has our tag or contains its lease id.
bool leads(const Leader& leader) {
  const std::string& key = leader.key;
  const auto has = [&key](const std::string& id) { return key.contains(id); };
  return key.empty() || session::has_our_tag(key.substr(0, key.rfind('/') + 1), key) ||
         has(hex(static_cast<std::uint64_t>(leader.lease))) || has(std::to_string(leader.lease));
}

// Includes the lease, because two leaders can have the same revision after a restore.
std::string version_of(const std::optional<Leader>& leader) {
  if (!leader || !leads(*leader)) return "none";
  return std::to_string(leader->lease) + "-" + std::to_string(leader->mod_revision);
}

Json json_of_leader(const std::optional<Leader>& leader) {
  if (!leader || !leads(*leader)) return {};
  return {{"value", leader->value}, {"fence", leader->fence.revision}};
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

}  // namespace

Result<void> read_leader(Calls& calls, Call& call, Request& request) {
  call.name = request.needed_text("name");
  const std::optional<std::string> seen = request.text("seen");
  if (Result<void> good = request.check(); !good) return good;
  await_leader(calls, call,
               std::make_shared<Observer>(Election::observe(calls.client(), call.name)), seen);
  return {};
}

LeaderViews::Key LeaderViews::key_of(Request& request) {
  return {request.needed_text("name"), !request.flag("without_state")};
}

Result<void> LeaderViews::view(const Call& call, Request& request) {
  const Key key = key_of(request);
  const std::optional<std::string> seen = request.text("seen");
  if (Result<void> good = request.check(); !good) return good;
  if (std::optional<LeaderCache>& cache = followed_[key].cache; !cache)
    cache.emplace(calls_.client(), key.first, LeaderCacheOptions{.with_state = key.second});
  await_view(call, key, seen, {});
  return {};
}

// Responds when the view's version differs from `seen`. `last` is the view with that version, or an
// empty view if the cache has not heard from the cluster yet.
void LeaderViews::await_view(const Call& call, const Key& key,
                             const std::optional<std::string>& seen, const LeaderView& last) {
  const auto on_view = [this, call, key, seen](const Result<LeaderView>& view) {
    if (!view) return calls_.answer(call, view.error());
    const auto found = followed_.find(key);
    if (found == followed_.end() || !found->second.cache)
      return calls_.answer(call, Error{Errc::cancelled, "the view was closed"});
    Followed& followed = found->second;
    note(followed, *view);
    const bool is_outage = !view->problem || machine::is_transient(view->problem->code);
    const LeaderView& known = is_outage && !followed.is_loaded ? followed.inherited : *view;
    Json answer{{"leader", json_of_leader(known.leader)},
                {"state", known.state ? Json(base64(*known.state)) : Json()},
                {"current", view->current},
                {"problem", view->problem ? json_of(*view->problem) : Json()}};
    const std::string version = hex(digest_of(Output::line_of(answer)));
    if (version == seen) return await_view(call, key, seen, *view);
    answer["version"] = version;
    calls_.answer(call, answer);
  };
  followed_.at(key).cache.value().async_next(last, {.stop = call.stop}, on_view);
}

Result<void> LeaderViews::copy(const Call& call, Request& request) {
  const Key key = key_of(request);
  std::string copy_name = request.needed_text("as");
  LeaderView inherited;
  if (const std::optional<std::string> value = request.text("value")) {
    inherited.leader =
        Leader{.key = "", .value = *value, .fence = {request.needed_number("fence")}};
    if (request.flag("has_state")) inherited.state = request.needed_bytes("state");
  }
  if (Result<void> good = request.check(); !good) return good;
  Followed& followed = followed_[key];
  followed.inherited = std::move(inherited);
  followed.copy_name = std::move(copy_name);
  followed.copied = nullptr;
  calls_.answer(call, Json::object());
  return {};
}

Result<void> LeaderViews::close(const Call& call, Request& request) {
  const Key key = key_of(request);
  if (Result<void> good = request.check(); !good) return good;
  followed_.erase(key);
  calls_.answer(call, Json::object());
  return {};
}

void LeaderViews::send_copies() {
  for (auto& [key, followed] : followed_) {
    if (followed.cache) note(followed, followed.cache->view());
  }
}

void LeaderViews::note(Followed& followed, const LeaderView& view) {
  followed.is_loaded = followed.is_loaded || view.current || view.leader;
  if (!followed.is_loaded || followed.copy_name.empty() || calls_.output().is_behind()) return;
  Json fields = view.leader && leads(*view.leader) ? json_of_leader(view.leader) : Json::object();
  if (view.state) fields.update({{"has_state", true}, {"state", base64(*view.state)}});
  if (fields == followed.copied) return;
  calls_.output().send({{"event", "copy"}, {"as", followed.copy_name}, {"fields", fields}});
  followed.copied = std::move(fields);
}

Result<void> publish_state(Calls& calls, const Holds& holds, const Call& call, Request& request) {
  std::string state = request.needed_bytes("state");
  const RequestId id = request.needed_number("while");
  if (Result<void> good = request.check(); !good) return good;
  if (!holds.has(id)) return Error{Errc::not_held, "the term has ended; nothing was published"};
  const Leadership* term = holds.term(id);
  if (term == nullptr) return Error{Errc::invalid_argument, "while must name a campaign"};
  term->async_publish(
      std::move(state), {.deadline = calls.request_deadline()},
      [&calls, call](const Result<void>& done) { calls.answer(call, empty_response(done)); });
  return {};
}

}  // namespace conclave::pipe_bridge
