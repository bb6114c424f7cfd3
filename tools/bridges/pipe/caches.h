#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "conclave/cache/key_cache.h"
#include "conclave/pipe/calls.h"

namespace conclave::pipe_bridge {

// Follows keys for a sender that keeps a copy of them. An answer has only the keys that have
// changed since the version that the sender has.
class Caches {
 public:
  explicit Caches(Calls& calls) : calls_(calls) {}

  // The operations `cache` and `close_cache`. After an error the call has yet to be answered.
  Result<void> read(const Call& call, Request& request);
  Result<void> close(const Call& call, Request& request);

 private:
  // A view, which the answers up to `last_version` have had.
  struct Sent {
    KeyView view;
    std::uint64_t reloads = 0;
    std::int64_t last_version = 0;
  };
  struct Followed {
    KeyCache cache;
    std::map<std::int64_t, Sent> sent{};  // the latest views, by their first version
  };

  void await_change(const Call& call, const std::string& name, const KeyView& seen,
                    std::optional<bool> current);
  void open(const Call& call, const std::string& name, const KeyCacheOptions& options);
  // Without a `seen`, the answer has all keys.
  void answer(const Call& call, const std::string& name, const std::optional<KeyView>& seen);

  Calls& calls_;
  std::map<std::string, Followed> followed_;  // by the name that the sender has chosen
};

}  // namespace conclave::pipe_bridge
