#include "conclave/bench/load/checked_floods.h"

#include "conclave/bench/load/sources.h"

namespace conclave::bench {
namespace {

constexpr char kPutPrefix = 'k';

}  // namespace

FloodPlan plan_of(int clients, int connections, std::int64_t operations) {
  return {clients, connections, operations / 10, operations};
}

Result<Row> flood_of_puts(Rig& rig, const FloodPlan& plan, std::int64_t keys, std::string id,
                          std::string title) {
  PutSource source(kPutPrefix, keys, rig.parameter("value-bytes"));
  const Result<std::int64_t> before = rig.revision();
  if (!before) return before.error();
  const Result<FloodOutcome> outcome = run_flood(rig, source, plan);
  if (!outcome) return outcome.error();
  const Result<std::int64_t> after = rig.revision();
  if (!after) return after.error();
  if (*after - *before != plan.warm_up + plan.operations) {
    return failure(id + ": " + std::to_string(plan.warm_up + plan.operations) +
                   " puts were acknowledged, the revision moved by " +
                   std::to_string(*after - *before));
  }
  return flood_row(std::move(id), std::move(title), *outcome);
}

Result<Row> flood_of_ranges(Rig& rig, const FloodPlan& plan, CallSource& source, std::string id,
                            std::string title) {
  const Result<FloodOutcome> outcome = run_flood(rig, source, plan);
  if (!outcome) return outcome.error();
  return flood_row(std::move(id), std::move(title), *outcome);
}

Result<std::vector<Row>> floods_of_puts_and_ranges(Rig& rig, int number,
                                                   const std::string& setting) {
  constexpr char kRangePrefix = 'r';
  const std::string digits = std::to_string(number);
  const auto parameter = [&](const char* name) { return rig.parameter("w" + digits + "-" + name); };
  const std::int64_t keys = parameter("keys");
  Result<Row> puts = flood_of_puts(rig, plan_of(100, 10, parameter("puts")), keys,
                                   "W" + digits + "/put", setting + ", put, 100 clients");
  if (!puts) return puts.error();
  if (const Result<void> loaded = load(rig, kRangePrefix, keys); !loaded) return loaded.error();
  RangeSource source(kRangePrefix, keys, rig.parameter("value-bytes"), /*serializable=*/false);
  Result<Row> ranges = flood_of_ranges(rig, plan_of(1000, 50, parameter("ranges")), source,
                                       "W" + digits + "/range", setting + ", range, 1000 clients");
  if (!ranges) return ranges.error();
  return std::vector<Row>{*std::move(puts), *std::move(ranges)};
}

}  // namespace conclave::bench
