#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave::console {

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

  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

// The same keys as sorted ranges that do not touch each other.
std::vector<KeyRange> merged(std::vector<KeyRange> ranges);

// What a user may do, as merged ranges. It says what to read and what to offer; the store decides.
struct Rights {
  std::vector<KeyRange> reads{};
  std::vector<KeyRange> writes{};

  static Rights everything() { return {{KeyRange{}}, {KeyRange{}}}; }
  bool reads_everything() const { return reads == std::vector{KeyRange{}}; }
  // Whether the user may read and write all keys with this prefix.
  bool may_change(const std::string& prefix) const;

  friend bool operator==(const Rights&, const Rights&) = default;
};

}  // namespace conclave::console
