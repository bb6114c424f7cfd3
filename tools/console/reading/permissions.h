#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/inspect/key_ranges.h"

namespace conclave::console {

using inspect::all_keys;
using inspect::covers;
using inspect::intersection;
using inspect::KeyRange;
using inspect::KeyRanges;
using inspect::merged;

KeyRanges silence_keys();
// Returns the ranges that `status` reads in full: the keys of the silences and the recipes' roots.
KeyRanges recipe_roots();

// The operator's limits on what `status` or the console reads, on top of the user's permissions.
struct Scope {
  std::vector<std::string> prefixes{};  // the key prefixes to read; if empty, all keys are read
  // Visitors without a login may browse only the recipes' keys and keys with these prefixes. This
  // limit is set only if the console connects with a credential that its visitors lack.
  std::optional<std::vector<std::string>> browsable_prefixes{};

  // Returns the ranges of `prefixes`, plus the "+elect/" keys of the elections with these prefixes.
  KeyRanges ranges() const;
  KeyRanges browsable_without_login() const;
};

// The keys that a reader can see. For any other key, the reader cannot even tell whether it exists.
struct Visibility {
  KeyRanges reads = all_keys();
  KeyRanges scope = all_keys();  // the keys that --prefixes allows, whatever the user may read

  bool shows(const std::string& prefix) const { return covers(reads, KeyRange::of_prefix(prefix)); }
  // Explains why a prefix is hidden, such as "this user may not read '+svc/web/'".
  std::string why_hidden(const std::string& prefix) const;
  // Explains why some items under a recipe's `root` may be hidden, or returns "" if the user may
  // read everything that --prefixes asks for. Pass an empty root for items that can be anywhere.
  std::string why_incomplete(const std::string& root) const;
};

// A user's permissions within the Scope. They only shape the pages, as the store enforces access.
struct Permissions {
  KeyRanges reads{};
  KeyRanges writes{};
  // The keys whose names and values the console may show, if the store lets it read them.
  KeyRanges browsable{};
  KeyRanges scope = all_keys();

  bool reads_everything() const { return reads == all_keys(); }
  // Returns true if the user may read and write all keys with this prefix.
  bool may_change(const std::string& prefix) const;

  friend bool operator==(const Permissions&, const Permissions&) = default;
};

}  // namespace conclave::console
