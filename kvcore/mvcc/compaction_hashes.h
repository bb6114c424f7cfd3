#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::mvcc {

// The HashKV hashes at the revisions of the last ten compactions (as in etcd), each taken before
// the compaction removed anything. Older ones are refused as compacted.
class CompactionHashes {
 public:
  struct Compaction {
    std::int64_t revision = 0;
    // The preceding compact revision. The hash covers every record above it.
    std::int64_t previous = 0;
    std::optional<std::uint32_t> hash{};  // empty until it has been taken
  };

  void add(std::int64_t revision, std::int64_t previous);
  const Compaction* find(std::int64_t revision) const;

  // Returns the oldest compaction that has no hash yet, or null. Until it has one, the store must
  // keep all records above its `previous` revision, and those visible at `previous`.
  const Compaction* next() const;
  void take(std::uint32_t hash);  // sets the hash of next()

  std::string encode() const;
  // Errc::corrupt if encode() did not write `stored`.
  Result<void> restore(std::string_view stored);

 private:
  std::vector<Compaction> compactions_;  // ascending
};

}  // namespace conclave::mvcc
