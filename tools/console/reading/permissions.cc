#include "conclave/console/reading/permissions.h"

#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/console/reading/recipes.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"

namespace conclave::console {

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
  return formatted("this user may not read {}{}'", reads_part ? "all of '" : "'", full_key(prefix));
}

std::string Visibility::why_incomplete(const std::string& root) const {
  const KeyRanges wanted = root.empty() ? scope : intersection(scope, {KeyRange::of_prefix(root)});
  if (wanted.empty()) return why_hidden(root);
  if (intersection(wanted, reads) == wanted) return "";
  if (scope != all_keys()) return "this user may not read all keys of --prefixes";
  return root.empty() ? "this user may not read all keys" : why_hidden(root);
}

bool Permissions::may_change(const std::string& prefix) const {
  const KeyRange wanted = KeyRange::of_prefix(prefix);
  return covers(reads, wanted) && covers(writes, wanted);
}

}  // namespace conclave::console
