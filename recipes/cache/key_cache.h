#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/cache/key_view.h"
#include "conclave/session/handler.h"
#include "conclave/store/store.h"

namespace conclave {

struct KeyCacheOptions {
  std::string key{};
  // If true, the cache holds all keys that begin with `key`, and `key` may be empty.
  bool prefix = false;
  Timeout open_timeout = std::chrono::seconds(30);  // limits the first read of all keys
  // If true, open() returns at once, also during an outage. Until the keys have been read, next()
  // waits, status() has any refusal by the store, and get() and view() throw a Failure.
  bool in_background = false;
};

struct KeyCacheStatus {
  // True if the cache is watching for changes, and the cluster has answered within the last 10 s.
  // The cache polls the cluster every 5 s, so it takes several seconds to notice an outage.
  bool current = false;
  // The time since the cluster last answered, or else since open().
  std::chrono::milliseconds age{};
  // Set while the cluster is unreachable or refuses the cache's requests. The cache keeps retrying.
  std::optional<Error> problem{};
  // How many times the cache has reloaded all keys, for example after a compaction or a restore.
  std::uint64_t reloads = 0;
  // True once the keys have been read. It can be false only with `in_background`.
  bool loaded = false;
};

// Keeps an up-to-date copy of one key, or of all keys with a prefix, in memory. The cache needs
// only read permission, and no session. You read it through immutable snapshots, called views.
//
// Guarantees: each view has the keys as they were at one revision, so it never shows half of a
// transaction. While the cluster is unreachable, the cache keeps its last view, and status()
// reports the outage. Afterwards the cache catches up. If the store has compacted the missed
// changes, or was wiped or restored, the cache reads all keys again.
//
// Caveats: the cache lags a little, even behind your own writes, until you call sync(). To act on a
// value that others may still change, compare its mod_revision in a transaction.
//
// The cache can miss a wipe or a restore if the new store has the same cluster id, the same number
// of keys and a higher revision. Views can then mix old and new keys, until a background check
// finds the difference. That check compares about 1 kB of the cache with the store each second.
//
// Threads: any thread may call the methods. Lifetime: the Client (or Store) should outlive the
// cache. You may only destroy or assign to a moved-from cache.
//
//   Result<KeyCache> cache = KeyCache::open(client, {.key = "config/", .prefix = true});
//   if (!cache) return cache.error();
//   KeyView seen;
//   while (Result<KeyView> view = cache->next(seen, stop)) {
//     for (const KeyChange& change : view->changes_since(seen)) apply(change);
//     seen = *view;
//   }
class KeyCache {
 public:
  // Blocks until the cache has read the keys. It is not an error if the key does not exist. Errors:
  //   timed_out, unavailable: the cluster did not answer in time.
  //   invalid_argument: `key` is empty and `prefix` is false.
  //   cancelled; permission_denied and other refusals by the store.
  static Result<KeyCache> open(Store& store, const KeyCacheOptions& options,
                               const std::stop_token& stop = {});

  KeyCache(KeyCache&& other) noexcept = default;
  KeyCache& operator=(KeyCache&& other) noexcept;
  ~KeyCache();

  // Returns a copy of the key from the newest view, or nullopt if there is no such key. Sends no
  // request to the cluster.
  std::optional<KeyValue> get(std::string_view key) const;
  // Returns the newest view, for reading several keys at one revision. Sends no request, and copies
  // no keys. Keep the view in a variable while you use the pointers from its find() or list().
  KeyView view() const;
  KeyCacheStatus status() const;

  // Blocks until the keys have changed since the view `seen`, and returns the newest view. A slow
  // caller skips the views in between. A reload of all keys can also end the wait, even if no key
  // has changed. Fails with timed_out at `deadline`, and with cancelled if `stop` is triggered or
  // the Client is destroyed. With `in_background`, next({}) returns the first view even if empty.
  Result<KeyView> next(const KeyView& seen, const std::stop_token& stop = {},
                       std::optional<Instant> deadline = {}) const;
  // Asynchronous form of next(); see session/handler.h. Destroying the cache cancels the wait.
  void async_next(KeyView seen, AsyncOptions options, Handler<KeyView> done) const;

  // Blocks until the cache shows every write that the cluster had acknowledged before this call,
  // and returns the newest view. Later views show those writes too. It sends one small read. If the
  // store has changed since, it also lets the store scan the cached keys. Calls that wait at the
  // same time share these reads. During an outage it keeps trying. It fails as next() does, and
  // also if the store refuses the cache's reads.
  Result<KeyView> sync(const std::stop_token& stop = {},
                       std::optional<Instant> deadline = {}) const;
  void async_sync(AsyncOptions options, Handler<KeyView> done) const;

 private:
  class Core;
  explicit KeyCache(std::shared_ptr<Core> core);

  std::shared_ptr<Core> core_;
};

}  // namespace conclave
