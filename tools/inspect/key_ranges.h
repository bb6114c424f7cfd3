#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::inspect {

// The keys from `begin` up to, but not including, `end`. An empty `end` means no upper bound.
struct KeyRange {
  std::string begin{};
  std::string end{};

  // Converts the `key` and `range_end` of an etcd request to a range.
  static KeyRange of_request(const std::string& key, const std::string& range_end);
  static KeyRange of_prefix(const std::string& prefix);
  std::string request_key() const { return begin.empty() ? std::string(1, '\0') : begin; }
  std::string request_end() const { return end.empty() ? std::string(1, '\0') : end; }

  bool is_empty() const { return !end.empty() && end <= begin; }
  bool is_before_end(std::string_view key) const { return end.empty() || key < end; }
  KeyRange intersection(const KeyRange& other) const;
  // Returns the part of this range inside the namespace, with the namespace's prefix removed from
  // both ends. Returns nullopt if the range lies outside the namespace.
  std::optional<KeyRange> seen_from(const std::string& key_namespace) const;

  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

// A sorted list of ranges that neither overlap nor touch.
using KeyRanges = std::vector<KeyRange>;

KeyRanges merged(std::vector<KeyRange> ranges);
KeyRanges intersection(const KeyRanges& some, const KeyRanges& others);
bool covers(const KeyRanges& ranges, const KeyRange& wanted);
inline KeyRanges all_keys() {
  return {KeyRange{}};
}

}  // namespace conclave::inspect
