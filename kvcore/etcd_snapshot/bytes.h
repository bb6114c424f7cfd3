#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave::etcd_snapshot {

// The converters do their I/O through these two interfaces, and pass on their errors unchanged.

// An input with random access. Its contents must not change while it is being read.
class ByteSource {
 public:
  virtual ~ByteSource() = default;

  virtual std::uint64_t size() const = 0;
  // Appends exactly `count` bytes to `out`. The caller must not read beyond size().
  virtual Result<void> read(std::uint64_t offset, std::size_t count, std::string& out) = 0;
};

// Receives the output sequentially, in chunks of any length.
using ByteSink = std::function<Result<void>(std::string_view bytes)>;

}  // namespace conclave::etcd_snapshot
