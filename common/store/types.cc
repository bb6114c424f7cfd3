#include "conclave/store/types.h"

#include <algorithm>

namespace conclave {

Compare created_at(std::string key, std::int64_t revision) {
  Compare compare;
  compare.key = std::move(key);
  compare.target = Compare::Target::create_revision;
  compare.number = revision;
  return compare;
}

Compare absent(std::string key) {
  return created_at(std::move(key), 0);
}

Compare exists(std::string key) {
  Compare compare = created_at(std::move(key), 0);
  compare.relation = Compare::Relation::greater;
  return compare;
}

Compare modified_at(std::string key, std::int64_t revision) {
  Compare compare;
  compare.key = std::move(key);
  compare.target = Compare::Target::mod_revision;
  compare.number = revision;
  return compare;
}

Compare value_is(std::string key, std::string value) {
  Compare compare;
  compare.key = std::move(key);
  compare.target = Compare::Target::value;
  compare.value = std::move(value);
  return compare;
}

bool is_read_only(const Txn& txn) {
  const auto reads = [](const Op& op) {
    if (const Txn* nested = std::get_if<Txn>(&op)) return is_read_only(*nested);
    return std::holds_alternative<Get>(op);
  };
  return std::ranges::all_of(txn.success, reads) && std::ranges::all_of(txn.failure, reads);
}

}  // namespace conclave
