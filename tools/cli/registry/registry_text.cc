#include "conclave/cli/registry/registry_text.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "conclave/base/text/format.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/text.h"
#include "conclave/registry/following/outage_report.h"

namespace conclave::cli {
namespace {

Error no_format(const std::string& format, const char* known) {
  return {Errc::invalid_argument, formatted("--write-out is here {}, not {}", known, format)};
}

Json json_head(const DirectoryView& view, const DirectoryStatus& status) {
  return Json::object()
      .add("revision", view.revision())
      .add("age_ms", status.age.count())
      .add("live", !is_unreachable(status));
}

Json decided_json(const InstanceOverride& decided) {
  Json out = Json::object();
  if (decided.status) out.add("status", name_of(*decided.status));
  if (decided.weight) out.add("weight", *decided.weight);
  if (!decided.reason.empty()) out.add("reason", decided.reason);
  return out;
}

Json instance_json(const InstancePointer& known) {
  const Instance& instance = known->instance;
  Json out = Json::object().add("id", instance.id).add("address", instance.address);
  out.add("status", name_of(instance.status)).add("weight", instance.weight);
  if (!instance.zone.empty()) out.add("zone", instance.zone);
  if (!instance.version.empty()) out.add("version", instance.version);
  if (!instance.metadata.empty()) {
    Json metadata = Json::object();
    for (const auto& [name, value] : instance.metadata) metadata.add(name, value);
    out.add("metadata", metadata);
  }
  if (!instance.tags.empty()) out.add("tags", Json::array(instance.tags));
  if (!instance.check_failure.empty()) out.add("check_failure", instance.check_failure);
  if (const auto& decided = known->decided) out.add("decided", decided_json(*decided));
  if (known->missing) out.add("missing", true);
  out.add("revision", known->revision);
  return out;
}

// Explains why the instance has its state.
std::string note(const KnownInstance& known) {
  std::vector<std::string> notes;
  if (known.missing) notes.emplace_back("missing");
  const std::string& failure = known.instance.check_failure;
  if (!failure.empty()) notes.push_back(printable(failure));
  if (known.decided) {
    const std::string& reason = known.decided->reason;
    const bool is_rollouts = reason.starts_with("rollout ");
    const char* const author = is_rollouts      ? "by "
                               : reason.empty() ? "by an operator"
                                                : "by an operator: ";
    notes.push_back(author + printable(reason));
  }
  return joined(notes, "; ");
}

Rows rows_of(const ServiceView& service, const registry::MissingAddresses& missing) {
  Rows rows;
  for (const InstancePointer& known : service.instances()) {
    const Instance& instance = known->instance;
    rows.push_back({printable(instance.id), instance.address, std::string(name_of(instance.status)),
                    std::to_string(instance.weight), printable(instance.zone),
                    printable(instance.version), note(*known)});
  }
  for (const auto& [id, address] : missing) {
    rows.push_back(
        {printable(id), printable(address), "missing", "", "", "", "still gets requests"});
  }
  return rows;
}

}  // namespace

Result<std::string> instances_text(const std::string& format, const std::string& service,
                                   const DirectoryView& view, const DirectoryStatus& status,
                                   const registry::MissingAddresses& missing) {
  const auto shown = view.service(service);
  if (format == "simple") return aligned(rows_of(*shown, missing));
  if (format == "table") {
    return draw_table({"ID", "ADDRESS", "STATUS", "WEIGHT", "ZONE", "VERSION", "NOTE"},
                      rows_of(*shown, missing));
  }
  if (format == "addr") {
    std::string out;
    for (const InstancePointer& known : shown->available()) out += known->instance.address + "\n";
    return out;
  }
  if (format != "json") return no_format(format, "simple, table, json or addr");
  Json out = json_head(view, status).add("service", service);
  out.add("instances", Json::array(shown->instances(), instance_json));
  const auto missing_json = [](const auto& one) {
    return Json::object().add("id", one.first).add("address", one.second);
  };
  if (!missing.empty()) out.add("missing", Json::array(missing, missing_json));
  return out.line();
}

Result<std::string> services_text(const std::string& format, const DirectoryView& view,
                                  const DirectoryStatus& status) {
  Json services = Json::array();
  Rows rows;
  for (const auto& [name, service] : std::map(view.services().begin(), view.services().end())) {
    const std::size_t available = service->available().size();
    const std::size_t all = service->instances().size();
    services.push(
        Json::object().add("name", name).add("available", available).add("instances", all));
    rows.push_back({printable(name), std::to_string(available), std::to_string(all)});
  }
  if (format == "json") return json_head(view, status).add("services", services).line();
  if (format == "table") return draw_table({"SERVICE", "AVAILABLE", "INSTANCES"}, rows);
  if (format != "simple") return no_format(format, "simple, table or json");
  for (auto& row : rows) row = {row[0], formatted("{} of {} get requests", row[1], row[2])};
  return aligned(rows);
}

}  // namespace conclave::cli
