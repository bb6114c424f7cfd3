#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::auth {

// A set of keys, stored as spans. Overlapping and adjacent spans are merged, so one lookup finds a
// range even if it takes several permissions to cover it.
//
// Ranges are written as on the wire: an empty range_end stands for the one key, "\0" for all keys
// from `key` on.
class KeySpans {
 public:
  struct Span {
    std::string begin;
    std::optional<std::string> end;  // the first key after the span; none: it has no end
  };
  static Span span_of(std::string_view key, std::string_view range_end);

  KeySpans() = default;
  explicit KeySpans(std::vector<Span> spans);

  // Whether the set contains the whole range. A range whose end is not after its key is treated as
  // that one key.
  bool covers(std::string_view key, std::string_view range_end) const;
  // Whether the set contains all these keys. The cost grows with the number of spans, not of keys.
  bool covers(const std::set<std::string, std::less<>>& keys) const;

 private:
  const Span* find(std::string_view key) const;

  std::vector<Span> spans_;  // in order
};

}  // namespace conclave::auth
