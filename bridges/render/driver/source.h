#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/client/client.h"
#include "conclave/machine/blocking_follower.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/following/outage_report.h"
#include "conclave/render/followed_keys.h"
#include "conclave/render/template.h"

namespace conclave::render {

struct SourceOptions {
  std::vector<std::string> services{};  // empty: all
  // Its publish_interval is also the time for which changes of the keys are collected.
  DirectoryOptions directory{};
  std::string selection{};  // as in RenderInput
  std::optional<std::string> prefix{};
  bool once = false;  // the keys are read but not followed, and an unreachable store is an error
};

// Follows the services and the keys that a template shows. While the store is unreachable, the last
// values remain, and the operator is told.
//
// Threads: one. Lifetime: the client must outlive it.
class Source {
 public:
  Source(Client& client, SourceOptions options, TellOperator tell);

  // Blocks until the store has answered, or `stop` is requested. Errors: those of Directory::open()
  // or of reading the keys.
  Result<void> open(Template::Data data, const std::stop_token& stop);
  // Valid until the next wait().
  RenderInput input() const;
  // Blocks until the values may have changed, `deadline` has passed or `stop` is requested.
  void wait(const std::stop_token& stop, Instant deadline);

 private:
  Result<void> open_services(const std::stop_token& stop);
  Result<void> read_keys(const std::stop_token& stop);
  Result<void> follow_keys(const std::stop_token& stop);
  void apply_changes();
  // Blocks until the follower has an update, or until `wait` returns by itself. Returns the
  // follower's problem, and whether it has keys.
  template <class Wait>
  std::pair<std::optional<Error>, bool> wait_for_update(const std::stop_token& stop,
                                                        const Wait& wait);
  // Returns whether a service that is shown has changed.
  bool wait_for_services(const std::stop_token& stop, Instant deadline);

  Client& client_;
  const SourceOptions options_;
  const TellOperator tell_;

  std::optional<Directory> directory_;
  std::shared_ptr<const DirectoryView> view_;
  std::optional<DirectoryReporter> reporter_;

  bool has_reported_problem_ = false;
  std::mutex mutex_;
  // Under mutex_, except for reading its values, which only this object's own thread changes.
  FollowedKeys keys_{options_.prefix.value_or("")};
  std::stop_source updated_;  // under mutex_; stopped when the follower reports something
  std::optional<machine::AsyncFollower> follower_;  // last, since it uses the members above
};

}  // namespace conclave::render
