#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::inspect {

// The keys from `begin` up to `end`, which is not among them. An empty `end`: all further keys.
struct KeyRange {
  std::string begin{};
  std::string end{};

  // From a key and a range_end as requests have them.
  static KeyRange of_request(const std::string& key, const std::string& range_end);
  static KeyRange of_prefix(const std::string& prefix);
  std::string request_key() const { return begin.empty() ? std::string(1, '\0') : begin; }
  std::string request_end() const { return end.empty() ? std::string(1, '\0') : end; }

  bool is_empty() const { return !end.empty() && end <= begin; }
  bool is_before_end(std::string_view key) const { return end.empty() || key < end; }
  KeyRange intersection(const KeyRange& other) const;
  // These keys as a client in the namespace names them; nullopt if it sees none of them.
  std::optional<KeyRange> seen_from(const std::string& key_namespace) const;

  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

// Sorted ranges that do not touch each other.
using KeyRanges = std::vector<KeyRange>;

// The same keys as KeyRanges.
KeyRanges merged(std::vector<KeyRange> ranges);
KeyRanges intersection(const KeyRanges& some, const KeyRanges& others);
bool covers(const KeyRanges& ranges, const KeyRange& wanted);
inline KeyRanges all_keys() {
  return {KeyRange{}};
}

}  // namespace conclave::inspect
