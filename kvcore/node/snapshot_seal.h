#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/node/sha256.h"

namespace conclave::server {

// Builds the snapshot trailer that `etcdctl snapshot save` expects: zero padding to a multiple of
// 512 bytes, as in etcd's files, then the SHA-256 of all preceding bytes.
class SnapshotSeal {
 public:
  void add(std::string_view bytes) {
    hash_.add(bytes);
    size_ += bytes.size();
  }

  // Returns these bytes for everything that was added. Call it once.
  std::string end() {
    std::string seal((kPageBytes - size_ % kPageBytes) % kPageBytes, '\0');
    hash_.add(seal);
    return seal + hash_.end();
  }

 private:
  static constexpr std::uint64_t kPageBytes = 512;

  Sha256 hash_;
  std::uint64_t size_ = 0;
};

// Checks the hash at the end of such a snapshot, in whatever pieces the snapshot arrives.
class SealCheck {
 public:
  void add(std::string_view bytes) {
    end_ += bytes;
    if (end_.size() <= kHashBytes) return;
    const std::size_t before = end_.size() - kHashBytes;
    hash_.add(std::string_view(end_).substr(0, before));
    end_.erase(0, before);
  }

  // Whether the last 32 bytes are the hash of all bytes before them. Call it once.
  bool holds() { return end_ == hash_.end(); }

 private:
  static constexpr std::size_t kHashBytes = 32;

  Sha256 hash_;
  std::string end_;  // the last bytes so far, which may be the hash
};

}  // namespace conclave::server
