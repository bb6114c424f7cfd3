#include "conclave/cli/semaphore/semaphore_text.h"

#include <cstdint>
#include <vector>

#include "conclave/base/text/format.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"

namespace conclave::cli {
namespace {

std::string used_text(const SemaphoreState& state) {
  return formatted("{} of {} held", state.used(), state.limit.total_weight());
}

// The id that the holder was given or, if it has only a generated one, its process.
std::string holder_name(const PermitHolder& holder) {
  return holder.id.starts_with('+') ? process_text(holder.info) : name_text(holder.id);
}

std::string counts_text(const SemaphoreState& state) {
  std::string text = formatted("{} waiting", state.queue.size());
  if (state.failures > 0) text += formatted(", {} failed", state.failures);
  if (!state.unfinished.empty()) {
    text += formatted(", {} unfinished", state.unfinished.size());
  }
  if (state.frozen) text += "; frozen: " + printable(state.frozen_reason);
  return text;
}

std::string place_text(const std::string& zone, std::int64_t weight) {
  std::string text;
  if (!zone.empty()) text += ", zone " + name_text(zone);
  if (weight != 1) text += formatted(", weight {}", weight);
  return text;
}

// Removes the ", " with which the text begins.
std::string without_comma(const std::string& text) {
  return text.empty() ? text : text.substr(2);
}

std::string holder_notes(const PermitHolder& holder) {
  std::string text = ", id " + name_text(holder.id) + place_text(holder.zone, holder.weight);
  if (holder.durable) text += ", durable";
  if (!holder.pin.machine.empty()) text += ", pinned";
  if (holder.overdue) text += ", overdue";
  if (holder.broken) text += ", being broken";
  return without_comma(text);
}

Json& add_process(Json& object, const HolderInfo& info) {
  return object.add("host", info.host).add("pid", info.pid).add("label", info.label);
}

Json holder_json(const PermitHolder& holder) {
  Json out = Json::object();
  out.add("id", holder.id).add("slot", holder.slot).add("weight", holder.weight);
  out.add("zone", holder.zone).add("durable", holder.durable);
  if (!holder.pin.machine.empty()) out.add("pinned", true);
  if (holder.deadline_ms != 0) out.add("deadline_ms", holder.deadline_ms);
  out.add("overdue", holder.overdue);
  if (holder.broken) out.add("broken", true);
  add_process(out, holder.info).add("age_ms", holder.age.count());
  return out;
}

Json waiter_json(const PermitWaiter& waiter) {
  Json out = Json::object();
  out.add("position", waiter.position).add("weight", waiter.weight).add("zone", waiter.zone);
  add_process(out, waiter.info).add("age_ms", waiter.age.count());
  return out;
}

Json unfinished_json(const UnfinishedRun& run) {
  Json out = Json::object().add("id", run.id).add("reason", run.reason);
  if (run.paused) out.add("paused", true);
  add_process(out, run.info);
  return out;
}

Json limit_json(const SemaphoreLimit& limit) {
  Json out = Json::object();
  out.add("total", limit.total.text()).add("total_weight", limit.total_weight());
  if (limit.zone) out.add("zone", limit.zone->text()).add("zone_weight", *limit.zone_weight());
  out.add("fleet", limit.fleet).add("failure_budget", limit.failure_budget);
  return out;
}

}  // namespace

std::string semaphore_line(const std::string& name, const SemaphoreState& state) {
  std::string text = name_text(name) + ": " + used_text(state);
  std::vector<std::string> names;
  for (const PermitHolder& holder : state.holders) names.push_back(holder_name(holder));
  if (!names.empty()) text += " by " + joined(names, ", ");
  return formatted("{}; {}\n", text, counts_text(state));
}

std::string semaphore_text(const std::string& name, const SemaphoreState& state) {
  Rows rows;
  for (const PermitHolder& holder : state.holders) {
    rows.push_back({formatted("holds slot {}", holder.slot), process_text(holder.info),
                    age_text(holder.age), holder_notes(holder)});
  }
  for (const PermitWaiter& waiter : state.queue) {
    rows.push_back({"waits " + ordinal(waiter.position), process_text(waiter.info),
                    age_text(waiter.age), without_comma(place_text(waiter.zone, waiter.weight))});
  }
  for (const UnfinishedRun& run : state.unfinished) {
    rows.push_back({"unfinished", process_text(run.info), "-",
                    formatted("id {}: {}", name_text(run.id), printable(run.reason))});
  }
  return formatted("{}: {}, {}\n  limit {}\n{}", name_text(name), used_text(state),
                   counts_text(state), state.limit.text(), aligned(rows, "  "));
}

std::string semaphore_json(const std::string& name, const SemaphoreState& state) {
  Json out = Json::object();
  out.add("name", name).add("revision", state.revision);
  out.add("limit", limit_json(state.limit)).add("used", state.used());
  out.add("frozen", state.frozen).add("frozen_reason", state.frozen_reason);
  out.add("failures", state.failures);
  out.add("holders", Json::array(state.holders, holder_json));
  out.add("queue", Json::array(state.queue, waiter_json));
  out.add("unfinished", Json::array(state.unfinished, unfinished_json));
  return out.line();
}

}  // namespace conclave::cli
