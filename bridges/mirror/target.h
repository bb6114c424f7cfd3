#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"

namespace conclave::cli {

// Which keys the target has a copy of.
struct MirrorOrigin {
  std::uint64_t cluster_id = 0;         // 0: not known
  std::optional<std::string> prefix{};  // nullopt: not known
};

// Which revision of the source the target has.
struct MirrorPoint {
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;
  std::int64_t keys = 0;
};

// The changes from one revision to a later one. Names are keys without the prefix.
struct MirrorStep {
  std::uint64_t cluster_id = 0;  // of the source, at `revision`
  std::int64_t revision = 0;
  // `changes` contains all keys; the target removes all others.
  bool is_whole = false;
  std::map<std::string, std::optional<std::string>> changes{};  // nullopt: the key is gone
};

// The destination of a mirror.
class MirrorTarget {
 public:
  virtual ~MirrorTarget() = default;

  // Returns the revision that the target has; nullopt if it needs a full copy. Called first.
  // Errors: refused: the target has keys or files that are no copy of the same origin; it is left
  // unchanged.
  virtual Result<std::optional<MirrorPoint>> begin(const std::stop_token& stop) = 0;
  // Blocks until the target has the whole step. After an error it may have a part of it; begin() of
  // the next mirror then returns nullopt.
  virtual Result<void> take(const MirrorStep& step, const std::stop_token& stop) = 0;

  // Keys that the target lacks, because their names are too long for it.
  const std::set<std::string>& left_out() const { return left_out_; }

 protected:
  std::set<std::string> left_out_{};
};

}  // namespace conclave::cli
