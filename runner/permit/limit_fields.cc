#include "conclave/runner/permit/limit_fields.h"

#include "conclave/base/text/display.h"

namespace conclave::runner {
namespace {

struct Field {
  const char* flag;
  const char* name;
  std::string (*text)(const SemaphoreLimit&);
};

constexpr Field kFields[] = {
    {"limit", "limit", [](const SemaphoreLimit& limit) { return limit.total.text(); }},
    {"zone-limit", "zone limit",
     [](const SemaphoreLimit& limit) { return limit.zone ? limit.zone->text() : "none"; }},
    {"fleet", "fleet", [](const SemaphoreLimit& limit) { return std::to_string(limit.fleet); }},
    {"failure-budget", "failure budget",
     [](const SemaphoreLimit& limit) { return std::to_string(limit.failure_budget); }},
};

}  // namespace

Result<SemaphoreLimit> LimitFields::applied_to(SemaphoreLimit limit) const {
  limit.total = total.value_or(limit.total);
  limit.zone = zone.value_or(limit.zone);
  limit.fleet = fleet.value_or(limit.fleet);
  limit.failure_budget = failure_budget.value_or(limit.failure_budget);
  SemaphoreLimit probe = limit;
  if (!fleet && probe.fleet == 0) probe.fleet = 1;
  if (Result<void> good = probe.check(); !good) return good.error();
  return limit;
}

Result<void> LimitFields::check_agreement(const std::string& name,
                                          const SemaphoreLimit& stored) const {
  const Result<SemaphoreLimit> named = applied_to(stored);
  if (!named) return named.error();
  for (const Field& field : kFields) {
    const std::string there = field.text(stored);
    const std::string here = field.text(*named);
    if (there == here) continue;
    std::string change = " --set-limit " + named->total.text();
    if (named->fleet == 0 && change.ends_with('%')) change += " --fleet N";
    if (&field != kFields) change += " --" + std::string(field.flag) + " " + here;
    return Error{Errc::refused, std::string(field.name) + " of " + printable(name) + " is " +
                                    there + ", not " + here + ": leave --" + field.flag +
                                    " out, or change it for all with: conclave semaphore " +
                                    shell_word(printable(name)) + change};
  }
  return {};
}

}  // namespace conclave::runner
