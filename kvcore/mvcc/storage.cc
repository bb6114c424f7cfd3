#include "conclave/mvcc/storage.h"

#include <utility>

namespace conclave::mvcc {
namespace {

class LookupByGets final : public Storage::Lookup {
 public:
  LookupByGets(const Storage& storage, Table table) : storage_(storage), table_(table) {}

  Result<std::optional<std::string_view>> get(std::string_view key) override {
    Result<std::optional<std::string>> found = storage_.get(table_, key);
    if (!found) return std::move(found).error();
    value_ = *std::move(found);
    return std::optional<std::string_view>(value_);
  }

 private:
  const Storage& storage_;
  const Table table_;
  std::optional<std::string> value_;
};

}  // namespace

Result<std::unique_ptr<Storage::Lookup>> Storage::begin_lookup(Table table) const {
  return std::unique_ptr<Lookup>(std::make_unique<LookupByGets>(*this, table));
}

}  // namespace conclave::mvcc
