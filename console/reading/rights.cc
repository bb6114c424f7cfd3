#include "conclave/console/reading/rights.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::console {

KeyRange KeyRange::of_request(const std::string& key, const std::string& range_end) {
  const std::string zero(1, '\0');
  if (range_end.empty()) return {key, key + zero};
  // No key is empty, so a range from the zero byte has the first key.
  return {key == zero ? "" : key, range_end == zero ? "" : range_end};
}

KeyRange KeyRange::of_prefix(const std::string& prefix) {
  return of_request(prefix, prefix_end(prefix));
}

KeyRange KeyRange::intersection(const KeyRange& other) const {
  return {std::max(begin, other.begin),
          !other.end.empty() && is_before_end(other.end) ? other.end : end};
}

std::vector<KeyRange> merged(std::vector<KeyRange> ranges) {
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

bool Rights::may_change(const std::string& prefix) const {
  const KeyRange wanted = KeyRange::of_prefix(prefix);
  const auto covers = [&](const KeyRange& range) { return range.intersection(wanted) == wanted; };
  return std::ranges::any_of(reads, covers) && std::ranges::any_of(writes, covers);
}

}  // namespace conclave::console
