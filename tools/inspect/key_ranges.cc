#include "conclave/inspect/key_ranges.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::inspect {

KeyRange KeyRange::of_request(const std::string& key, const std::string& range_end) {
  const std::string zero(1, '\0');
  if (range_end.empty()) return {key, key + zero};
  // No key is empty, so a range that starts at "\0" has no lower bound.
  return {key == zero ? "" : key, range_end == zero ? "" : range_end};
}

KeyRange KeyRange::of_prefix(const std::string& prefix) {
  return of_request(prefix, prefix_end(prefix));
}

KeyRange KeyRange::intersection(const KeyRange& other) const {
  return {std::max(begin, other.begin),
          !other.end.empty() && is_before_end(other.end) ? other.end : end};
}

std::optional<KeyRange> KeyRange::seen_from(const std::string& key_namespace) const {
  const KeyRange part = intersection(of_prefix(key_namespace));
  if (part.is_empty()) return std::nullopt;
  return KeyRange{part.begin.substr(key_namespace.size()),
                  part.end.starts_with(key_namespace) ? part.end.substr(key_namespace.size()) : ""};
}

KeyRanges merged(std::vector<KeyRange> ranges) {
  std::erase_if(ranges, [](const KeyRange& range) { return range.is_empty(); });
  std::ranges::sort(ranges, {}, &KeyRange::begin);
  std::vector<KeyRange> apart;
  for (KeyRange& range : ranges) {
    if (apart.empty() || (!apart.back().end.empty() && apart.back().end < range.begin)) {
      apart.push_back(std::move(range));
    } else if (!apart.back().end.empty() && range.is_before_end(apart.back().end)) {
      apart.back().end = std::move(range.end);
    }
  }
  return apart;
}

KeyRanges intersection(const KeyRanges& some, const KeyRanges& others) {
  std::vector<KeyRange> common;
  for (const KeyRange& one : some) {
    for (const KeyRange& other : others) common.push_back(one.intersection(other));
  }
  return merged(std::move(common));
}

bool covers(const KeyRanges& ranges, const KeyRange& wanted) {
  return std::ranges::any_of(
      ranges, [&wanted](const KeyRange& range) { return range.intersection(wanted) == wanted; });
}

}  // namespace conclave::inspect
