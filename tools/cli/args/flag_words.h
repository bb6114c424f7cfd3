#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

inline bool is_flag(const std::string& word) {
  return word.size() > 1 && word[0] == '-';
}

// Whether `word` is the flag, without a value.
inline bool names(const std::string& word, const Flag& flag) {
  return word == "--" + std::string(flag.name) ||
         (flag.letter != 0 && word == std::string{'-', flag.letter});
}

// Respells the flags so that Boost reads them as etcdctl does. Left to itself, it takes the "a" of
// "--prefix a" as a value, and keeps the "=" of "-w=json". Its refusal of "--password=" stays: that
// is what an unset variable leaves.
inline std::vector<std::string> spelled_for_boost(std::span<const std::string> words,
                                                  std::span<const Flag> flags) {
  const auto flag_named = [flags](const std::string& word) -> const Flag* {
    if (!is_flag(word)) return nullptr;
    const auto found = std::ranges::find_if(flags, [&](const Flag& it) { return names(word, it); });
    return found == flags.end() ? nullptr : &*found;
  };
  std::vector<std::string> out;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t equals = words[i].find('=');
    const Flag* const flag = flag_named(words[i].substr(0, equals));
    if (flag == nullptr) {
      out.push_back(words[i]);
      continue;
    }
    out.push_back("--" + std::string(flag->name));
    if (equals != std::string::npos) {
      out.back() += words[i].substr(equals);
    } else if (flag->kind == ValueKind::boolean) {
      out.back() += "=true";
    } else if (++i < words.size()) {
      // As a word of its own, a value that looks like a short flag is taken for a missing one.
      const Flag* const alike = flag_named(words[i]);
      if (alike != nullptr && alike->kind == ValueKind::boolean) {
        out.back() += "=" + words[i];
      } else {
        out.push_back(words[i]);
      }
    }
  }
  return out;
}

}  // namespace conclave::cli
