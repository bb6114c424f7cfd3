#pragma once

#include <algorithm>
#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/mirror/ports.h"

namespace conclave::mirror {

// Makes a key fit on one line.
inline std::string key_text(const std::string& key) {
  constexpr std::size_t kLengthMax = 80;
  return printable(key.size() > kLengthMax ? key.substr(0, kLengthMax) + "…" : key);
}

// The names at which the copy differs from the source for one reason. The operator is told of each
// name once, however often the two sides are compared.
struct Differences {
  const char* reason;
  std::set<std::string> names{};
  std::set<std::string> reported{};
  std::vector<std::string> to_report{};

  void add(const std::string& name) {
    names.insert(name);
    if (reported.insert(name).second) to_report.push_back(name);
  }
  void remove(const std::string& name) {
    names.erase(name);
    reported.erase(name);
  }
  void report(Process& process, const std::string& prefix) {
    constexpr std::size_t kNamesMax = 5;
    const std::vector<std::string> news = std::exchange(to_report, {});
    for (std::size_t i = 0; i < std::min(news.size(), kNamesMax); ++i) {
      process.warn(key_text(prefix + news[i]) + " is " + reason);
    }
    if (news.size() > kNamesMax) {
      process.warn("and so are " + std::to_string(news.size() - kNamesMax) + " more keys");
    }
  }
};

}  // namespace conclave::mirror
