#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/failover/stored/history.h"

namespace conclave::election {

// Lists the settings that all candidates should share, and in which `own` differs from `leader`:
// "--max-lag 5, but the leader has --max-lag 9". With `only_values`, this omits the differences
// that `conclave status` reports separately: --copies, and a flag that only one candidate has.
inline std::string differences_from(const Entry& leader, const Entry& own, bool only_values) {
  std::vector<std::string> texts;
  const auto compare = [&](const std::string& flag, const auto& value_of) {
    const std::optional<std::string> mine = value_of(own);
    const std::optional<std::string> theirs = value_of(leader);
    if (mine == theirs || (only_values && !(mine && theirs))) return;
    texts.push_back((mine ? flag + *mine : "no " + flag) + ", but the leader has " +
                    (theirs ? flag + *theirs : "no " + flag));
  };
  const auto number = [](bool is_set, std::int64_t value, const char* unit = "") {
    return is_set ? std::optional(" " + std::to_string(value) + unit) : std::nullopt;
  };
  if (own.settings.is_asynchronous && own.copies != 0 && leader.copies != 0)
    texts.emplace_back("--copies 1, which takes effect only when it leads");
  if (!only_values)
    compare("--copies", [&](const Entry& one) { return number(one.copies != 0, one.copies); });
  if (!own.settings.never_leads) {
    compare("--max-lag", [&](const Entry& one) {
      const std::int64_t lag = one.max_lag.value_or(kAnyLag);
      return number(lag != kAnyLag, lag);
    });
  }
  compare("--failsafe", [](const Entry& one) {
    return one.failsafe.address.empty() ? std::nullopt : std::optional<std::string>("");
  });
  if (own.failsafe.ttl_ms != 0 && leader.failsafe.ttl_ms != 0) {
    compare("--ttl", [&](const Entry& one) {
      const std::int64_t ms = one.failsafe.ttl_ms;
      return ms % 1000 == 0 ? number(true, ms / 1000, "s") : number(true, ms, "ms");
    });
  }
  return joined(texts, "; ");
}

}  // namespace conclave::election
