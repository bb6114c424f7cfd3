#pragma once

#include "conclave/mvcc/storage.h"

namespace conclave::test {

// A storage whose reads can be made to fail.
class FailingReads final : public mvcc::Storage {
 public:
  explicit FailingReads(mvcc::Storage& storage) : storage_(storage) {}
  void fail() { failing_ = true; }

  Result<void> commit(const mvcc::Batch& batch) override { return storage_.commit(batch); }
  Result<void> sync() override { return storage_.sync(); }
  Result<std::optional<std::string>> get(mvcc::Table table, std::string_view key) const override {
    if (failing_) return Error{Errc::corrupt, "a damaged value"};
    return storage_.get(table, key);
  }
  Result<void> scan(mvcc::Table table, std::string_view begin, std::string_view end,
                    const Visitor& visit) const override {
    if (failing_) return Error{Errc::corrupt, "a damaged value"};
    return storage_.scan(table, begin, end, visit);
  }
  std::uint64_t size_bytes() const override { return storage_.size_bytes(); }
  std::uint64_t size_in_use_bytes() const override { return storage_.size_in_use_bytes(); }

 private:
  mvcc::Storage& storage_;
  bool failing_ = false;
};

}  // namespace conclave::test
