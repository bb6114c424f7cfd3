#pragma once

#include <algorithm>
#include <string>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/store/types.h"

namespace conclave {

// The store rejects an empty key, so the range of all keys starts at "\0".
inline Get read_prefix(const std::string& prefix) {
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .range_end = prefix_end(prefix)};
}

inline Get count_prefix(const std::string& prefix) {
  return {.key = prefix, .range_end = prefix_end(prefix), .count_only = true};
}

// Returns the result of the Get at `index`, or an empty result if there is no such Get.
inline const GetResult& read_at(const TxnResult& response, std::size_t index) {
  static const GetResult none;
  if (index >= response.results.size()) return none;
  const auto* read = std::get_if<GetResult>(&response.results[index]);
  return read != nullptr ? *read : none;
}

// Returns the first key of the Get at `index`. If there is no key, the result has version 0.
inline const KeyValue& key_at(const TxnResult& response, std::size_t index) {
  static const KeyValue none;
  const GetResult& read = read_at(response, index);
  return read.kvs.empty() ? none : read.kvs.front();
}

// Looks `key` up in a result that is sorted by key. If it is missing, the result has version 0.
inline const KeyValue& key_in(const GetResult& read, const std::string& key) {
  static const KeyValue none;
  const auto found = std::ranges::lower_bound(read.kvs, key, {}, &KeyValue::key);
  return found != read.kvs.end() && found->key == key ? *found : none;
}

}  // namespace conclave
