#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/check.h"
#include "conclave/etcd_snapshot/bytes.h"

namespace conclave::fuzz {

class BytesInMemory final : public etcd_snapshot::ByteSource {
 public:
  explicit BytesInMemory(std::string_view bytes) : bytes_(bytes) {}

  std::uint64_t size() const override { return bytes_.size(); }
  Result<void> read(std::uint64_t offset, std::size_t count, std::string& out) override {
    CONCLAVE_CHECK(offset <= size() && count <= size() - offset, "a read beyond the end");
    out += bytes_.substr(offset, count);
    bytes_read_ += count;
    return {};
  }
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  std::string_view bytes_;
  std::uint64_t bytes_read_ = 0;
};

// Converts a file of etcd's to our format and back.
Result<std::string> there_and_back(std::string_view file);

}  // namespace conclave::fuzz
