#include "conclave/console/reading/rights.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/console/reading/recipes.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"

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

KeyRanges silence_keys() {
  return {KeyRange::of_prefix(std::string(roots::kSilences))};
}

KeyRanges recipe_roots() {
  std::vector<KeyRange> all = silence_keys();
  for (const auto& [section, recipe] : kRecipes) {
    if (!recipe.root.empty()) all.push_back(KeyRange::of_prefix(std::string(recipe.root)));
  }
  return merged(std::move(all));
}

KeyRanges Scope::ranges() const {
  if (prefixes.empty()) return all_keys();
  std::vector<KeyRange> all;
  for (const std::string& prefix : prefixes) {
    all.push_back(KeyRange::of_prefix(prefix));
    if (prefix.starts_with('+')) continue;
    // "db/" covers the election "db", and all elections whose names begin with "db/".
    all.push_back(
        KeyRange::of_prefix(std::string(roots::kElections) + session::encode_part(prefix)));
    if (prefix.ends_with('/')) {
      all.push_back(KeyRange::of_prefix(election::Keys(prefix.substr(0, prefix.size() - 1)).root));
    }
  }
  return merged(std::move(all));
}

KeyRanges Scope::browsable_without_login() const {
  if (!browsable_prefixes) return ranges();
  std::vector<KeyRange> all;
  for (const roots::Root& root : roots::kAll) {
    if (root.is_recipe) all.push_back(KeyRange::of_prefix(std::string(root.prefix)));
  }
  for (const std::string& prefix : *browsable_prefixes) all.push_back(KeyRange::of_prefix(prefix));
  return intersection(ranges(), merged(std::move(all)));
}

std::string Visibility::why_hidden(const std::string& prefix) const {
  const KeyRange wanted = KeyRange::of_prefix(prefix);
  if (!covers(scope, wanted)) return "--prefixes leaves out '" + prefix + "'";
  const bool reads_part = !intersection(reads, {wanted}).empty();
  return with_namespace(std::string("this user may not read ") + (reads_part ? "all of '" : "'") +
                        prefix + "'");
}

std::string Visibility::why_incomplete(const std::string& root) const {
  const KeyRanges wanted = root.empty() ? scope : intersection(scope, {KeyRange::of_prefix(root)});
  if (wanted.empty()) return why_hidden(root);
  if (intersection(wanted, reads) == wanted) return "";
  if (scope != all_keys()) return "this user may not read all keys of --prefixes";
  return root.empty() ? "this user may not read all keys" : why_hidden(root);
}

bool Rights::may_change(const std::string& prefix) const {
  const KeyRange wanted = KeyRange::of_prefix(prefix);
  return covers(reads, wanted) && covers(writes, wanted);
}

}  // namespace conclave::console
