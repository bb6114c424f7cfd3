#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave::transport {

// The source of an outgoing snapshot. Used and destroyed by one thread of the transport, which may
// block.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;

  // Returns the next chunk, which is not empty and has at most Options::packet_bytes_max, or
  // nothing at the end. Not called again after the end or an error.
  virtual Result<std::optional<std::string>> next() = 0;
};

// The sink of an incoming snapshot. Used and destroyed by one thread of the transport, which may
// block; other incoming snapshots wait meanwhile.
//
// If it is destroyed without finish(), the snapshot was cut off, or a call failed.
class SnapshotSink {
 public:
  virtual ~SnapshotSink() = default;

  // Receives the chunks in order. Not called again after an error, which is reported to the sender.
  virtual Result<void> write(std::string_view chunk) = 0;

  // Called after the last chunk: makes the snapshot durable and passes it on. The sender waits for
  // the result.
  virtual Result<void> finish() = 0;
};

}  // namespace conclave::transport
