#include "conclave/store/types.h"

#include <algorithm>

namespace conclave {

Compare created_at(std::string key, std::int64_t revision) {
  return {.key = std::move(key), .target = Compare::Target::create_revision, .number = revision};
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
  return {.key = std::move(key), .target = Compare::Target::mod_revision, .number = revision};
}

Compare value_is(std::string key, std::string value) {
  return {.key = std::move(key), .target = Compare::Target::value, .value = std::move(value)};
}

bool is_read_only(const Txn& txn) {
  const auto reads = [](const Op& op) {
    if (const Txn* nested = std::get_if<Txn>(&op)) return is_read_only(*nested);
    return std::holds_alternative<Get>(op);
  };
  return std::ranges::all_of(txn.success, reads) && std::ranges::all_of(txn.failure, reads);
}

}  // namespace conclave
