#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave::etcd_snapshot {

// The ports of this room. Their errors are passed on unchanged.

// Bytes that can be read at any place, and do not change meanwhile.
class ByteSource {
 public:
  virtual ~ByteSource() = default;

  virtual std::uint64_t size() const = 0;
  // Appends exactly `count` bytes to `out`. The caller stays within size().
  virtual Result<void> read(std::uint64_t offset, std::size_t count, std::string& out) = 0;
};

// Takes bytes in order, in pieces of any length.
using ByteSink = std::function<Result<void>(std::string_view bytes)>;

}  // namespace conclave::etcd_snapshot
