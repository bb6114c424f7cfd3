#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "conclave/cache/key_cache.h"
#include "conclave/pipe/calls.h"

namespace conclave::pipe_bridge {

// Follows keys for a program that caches them. A reply contains only the keys that have changed.
class Caches {
 public:
  explicit Caches(Calls& calls) : calls_(calls) {}

  // These handle `cache`, `sync_cache` and `close_cache`. The caller must send any error.
  Result<void> read(const Call& call, Request& request);
  Result<void> sync(const Call& call, Request& request);
  Result<void> close(const Call& call, Request& request);

 private:
  // A view of the keys that was sent to the program. Each reply has its own version number, and
  // `last_version` is the version of the last reply that was built from this view.
  struct Sent {
    KeyView view;
    std::uint64_t reloads = 0;
    std::int64_t last_version = 0;
  };
  struct Followed {
    KeyCache cache;
    std::map<std::int64_t, Sent> sent{};  // maps the version of a view's first reply to that view
  };

  void await_change(const Call& call, const std::string& name, const KeyView& seen,
                    std::optional<bool> current);
  void open(const Call& call, const std::string& name, const KeyCacheOptions& options);
  // Replies with the keys that have changed since `seen`, or with all keys if `seen` is nullopt.
  void answer(const Call& call, const std::string& name, const std::optional<KeyView>& seen);

  Calls& calls_;
  std::map<std::string, Followed> followed_;  // the open caches, by the program's name for each
};

}  // namespace conclave::pipe_bridge
