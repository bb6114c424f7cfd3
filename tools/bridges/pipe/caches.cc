#include "conclave/pipe/caches.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>

#include "conclave/base/text/base64.h"

namespace conclave::pipe_bridge {
namespace {

// The requests of several threads can overtake each other, so a few versions before `seen` stay.
constexpr std::ptrdiff_t kOlderVersionsMax = 4;
constexpr std::size_t kVersionsMax = 64;

}  // namespace

Result<void> Caches::read(const Call& call, Request& request) {
  const std::string name = request.needed_text("name");
  const KeyCacheOptions options{.key = request.text("key").value_or(""),
                                .prefix = request.flag("prefix"),
                                .open_timeout = calls_.options().client.request_timeout};
  const std::int64_t version = request.number("seen").value_or(0);
  const bool waits = request.flag("wait");
  if (Result<void> good = request.check(); !good) return good;
  const auto followed = followed_.find(name);
  if (followed == followed_.end()) {
    open(call, name, options);
    return {};
  }
  auto& [cache, sent] = followed->second;
  std::optional<KeyView> seen;
  if (const auto found = sent.find(version); found != sent.end()) {
    seen = found->second;
    while (std::distance(sent.begin(), found) > kOlderVersionsMax) sent.erase(sent.begin());
  }
  if (!waits || !seen) {
    answer(call, name, seen);
    return {};
  }
  cache.async_next(*seen, {.stop = call.stop}, [this, call, name, seen](const auto& next) {
    if (!next) return calls_.answer(call, next.error());
    answer(call, name, seen);
  });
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
  calls_.run_blocking([this, call, name, options]() -> Executor::Task {
    auto opened =
        std::make_shared<Result<KeyCache>>(KeyCache::open(calls_.client(), options, call.stop));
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
  const KeyView view = cache.view();
  Json changes = Json::object();
  for (const KeyChange& change : view.changes_since(seen.value_or(KeyView()))) {
    changes[base64(change.key)] = change.after ? Json(base64(change.after->value)) : Json();
  }
  // A counter would repeat the versions that the sender has from an earlier process.
  const std::int64_t version =
      std::max<std::int64_t>(calls_.executor().now().time_since_epoch().count(),
                             sent.empty() ? 0 : sent.rbegin()->first + 1);
  sent.emplace(version, view);
  if (sent.size() > kVersionsMax) sent.erase(sent.begin());
  calls_.answer(call, Json{{"version", version},
                           {"revision", view.revision()},
                           {"current", cache.status().current},
                           {"complete", !seen},
                           {"changes", std::move(changes)}});
}

}  // namespace conclave::pipe_bridge
