#include "conclave/pipe/caches.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <utility>

#include "conclave/base/text/base64.h"

namespace conclave::pipe_bridge {
namespace {

// Requests from several threads can arrive out of order, so keep a few versions before `seen`.
constexpr std::ptrdiff_t kOlderVersionsMax = 4;
constexpr std::size_t kVersionsMax = 64;
constexpr Duration kStatusInterval = std::chrono::milliseconds(500);

}  // namespace

Result<void> Caches::read(const Call& call, Request& request) {
  const std::string name = request.needed_text("name");
  const KeyCacheOptions options{.key = request.text("key").value_or(""),
                                .prefix = request.flag("prefix"),
                                .open_timeout = calls_.options().client.request_timeout};
  const std::int64_t version = request.number("seen").value_or(0);
  const bool waits = request.flag("wait");
  std::optional<bool> current;
  if (request.flag("while_current")) current = true;
  if (request.flag("while_stale")) current = false;
  if (Result<void> good = request.check(); !good) return good;
  const auto followed = followed_.find(name);
  if (followed == followed_.end()) {
    open(call, name, options);
    return {};
  }
  auto& sent = followed->second.sent;
  std::optional<KeyView> seen;
  if (auto found = sent.upper_bound(version); found != sent.begin()) {
    --found;
    if (version <= found->second.last_version) seen = found->second.view;
    while (seen && std::distance(sent.begin(), found) > kOlderVersionsMax) sent.erase(sent.begin());
  }
  if (waits && seen) {
    await_change(call, name, *seen, current);
  } else {
    answer(call, name, seen);
  }
  return {};
}

void Caches::await_change(const Call& call, const std::string& name, const KeyView& seen,
                          std::optional<bool> current) {
  const auto followed = followed_.find(name);
  if (followed == followed_.end() || current == !followed->second.cache.status().current) {
    return answer(call, name, seen);
  }
  AsyncOptions wait{.stop = call.stop};
  if (current.has_value()) wait.deadline = calls_.executor().now() + kStatusInterval;
  followed->second.cache.async_next(seen, wait, [=, this](const Result<KeyView>& next) {
    calls_.executor().post([=, this] {
      if (next) return answer(call, name, seen);
      if (next.error().code != Errc::timed_out) return calls_.answer(call, next.error());
      await_change(call, name, seen, current);
    });
  });
}

Result<void> Caches::sync(const Call& call, Request& request) {
  const std::string name = request.needed_text("name");
  if (Result<void> good = request.check(); !good) return good;
  if (!followed_.contains(name)) return Error{Errc::unavailable, "the keys have not been read yet"};
  const auto reply = [=, this](const Result<KeyView>& synced) {
    if (!synced) return calls_.answer(call, synced.error());
    if (!followed_.contains(name)) return answer(call, name, std::nullopt);
    const auto& [first_version, last] = *followed_.at(name).sent.rbegin();
    // If a key has changed, the program's waiting request will get it with a higher version.
    const bool is_sent = followed_.at(name).cache.view().changes_since(last.view).empty();
    calls_.answer(call, Json{{"version", is_sent ? first_version : last.last_version + 1}});
  };
  followed_.at(name).cache.async_sync(
      {call.stop, calls_.request_deadline()},
      [=, this](const auto& synced) { calls_.executor().post([=] { reply(synced); }); });
  return {};
}

Result<void> Caches::close(const Call& call, Request& request) {
  const std::string name = request.needed_text("name");
  if (Result<void> good = request.check(); !good) return good;
  followed_.erase(name);
  calls_.answer(call, Json::object());
  return {};
}

void Caches::open(const Call& call, const std::string& name, const KeyCacheOptions& options) {
  calls_.run_blocking([this, &client = calls_.reader(), call, name, options]() -> Executor::Task {
    auto opened = std::make_shared<Result<KeyCache>>(KeyCache::open(client, options, call.stop));
    return [this, call, name, opened] {
      if (!*opened) {
        Error error = opened->error();
        if (error.code == Errc::timed_out) error.code = Errc::unavailable;
        return calls_.answer(call, error);
      }
      if (!call.stop.stop_requested()) followed_.try_emplace(name, Followed{std::move(**opened)});
      answer(call, name, std::nullopt);
    };
  });
}

void Caches::answer(const Call& call, const std::string& name, const std::optional<KeyView>& seen) {
  const auto followed = followed_.find(name);
  if (followed == followed_.end()) {
    return calls_.answer(call, Error{Errc::cancelled, "the cache was closed"});
  }
  auto& [cache, sent] = followed->second;
  // Read the status before the view, so that a reload in between makes the next view count as new.
  const KeyCacheStatus status = cache.status();
  const KeyView view = cache.view();
  Sent* last = sent.empty() ? nullptr : &sent.rbegin()->second;
  // Use the clock, because a counter would repeat the versions of an earlier pipe process.
  const std::int64_t version =
      std::max<std::int64_t>(calls_.executor().now().time_since_epoch().count(),
                             last == nullptr ? 0 : last->last_version + 1);
  // Reuse the entry of an unchanged view, so that a burst of reads does not evict it.
  if (last != nullptr && last->view.revision() == view.revision() &&
      last->reloads == cache.status().reloads) {
    last->last_version = version;
  } else {
    sent.emplace(version, Sent{view, status.reloads, version});
    if (sent.size() > kVersionsMax) sent.erase(sent.begin());
  }
  calls_.answer_from_worker(call, [view, seen, version, current = status.current] {
    Json changes = Json::object();
    for (const KeyChange& change : view.changes_since(seen.value_or(KeyView()))) {
      changes[base64(change.key)] = change.after ? Json(base64(change.after->value)) : Json();
    }
    return Json{{"version", version},
                {"revision", view.revision()},
                {"current", current},
                {"complete", !seen},
                {"changes", std::move(changes)}};
  });
}

}  // namespace conclave::pipe_bridge
