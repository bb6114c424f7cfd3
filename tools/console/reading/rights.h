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

// The keys of all silences.
KeyRanges silence_keys();
// The roots of the silences and of the recipes that have a summary, which `status` reads in full.
KeyRanges recipe_roots();

// What the operator lets `conclave status` or the console read, whatever the user may do.
struct Scope {
  std::vector<std::string> prefixes{};  // of the keys to read; empty: all keys
  // Set if the client has a credential that the console's visitors lack. They may then browse only
  // the recipes' keys and those with these prefixes, unless they have logged in.
  std::optional<std::vector<std::string>> browsable_prefixes{};

  // With the keys that elections of these prefixes keep below "+elect/".
  KeyRanges ranges() const;
  KeyRanges browsable_without_login() const;
};

// Which keys a reader sees. Of all others it knows nothing, not even that they are absent.
struct Visibility {
  KeyRanges reads = all_keys();
  KeyRanges scope = all_keys();  // the keys that --prefixes leaves; `reads` lies within them

  bool shows(const std::string& prefix) const { return covers(reads, KeyRange::of_prefix(prefix)); }
  // For a prefix that it does not show: "this user may not read '+svc/web/'".
  std::string why_hidden(const std::string& prefix) const;
  // Why there may be further items below a recipe's root, which is empty if they may be anywhere.
  // Empty: the user may read all that --prefixes asks for.
  std::string why_incomplete(const std::string& root) const;
};

// What a user may do within the scope. It says what to read and what to offer; the store decides.
struct Rights {
  KeyRanges reads{};
  KeyRanges writes{};
  // The keys whose names and values the console may show if the store lets it read them.
  KeyRanges browsable{};
  KeyRanges scope = all_keys();

  bool reads_everything() const { return reads == all_keys(); }
  // Whether the user may read and write all keys with this prefix.
  bool may_change(const std::string& prefix) const;

  friend bool operator==(const Rights&, const Rights&) = default;
};

}  // namespace conclave::console
