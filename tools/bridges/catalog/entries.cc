#include "conclave/catalog/entries.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <nlohmann/json.hpp>

#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/utf8.h"
#include "conclave/catalog/agent/marks.h"
#include "conclave/registry/host_match.h"

namespace conclave::catalog {
namespace {

using Json = nlohmann::ordered_json;

std::string dumped(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

// The name that Traefik gives a service: its words, joined by "-".
std::string traefik_name(std::string_view service) {
  std::string name;
  for (const char c : service) {
    if (absl::ascii_isalnum(c) || static_cast<unsigned char>(c) >= 0x80) {
      name += c;
    } else if (!name.empty() && name.back() != '-') {
      name += '-';
    }
  }
  if (name.ends_with('-')) name.pop_back();
  return name;
}

// Adds a weight tag for each of the instance's Traefik HTTP services that has no such tag yet.
void add_traefik_weights(const Instance& instance, std::vector<std::string>& tags) {
  constexpr std::string_view kServices = "traefik.http.services.";
  constexpr std::string_view kWeight = ".loadbalancer.server.weight=";
  std::map<std::string, bool> lacks_weight;
  bool has_http = false;
  bool has_other = false;
  bool is_canary = false;
  for (const std::string& tag : instance.tags) {
    const std::string lower = lower_cased(tag);
    has_http = has_http || lower.starts_with("traefik.http.");
    has_other = has_other || lower.starts_with("traefik.tcp.") || lower.starts_with("traefik.udp.");
    is_canary = is_canary || lower == "traefik.consulcatalog.canary=true";
    if (!lower.starts_with(kServices)) continue;
    const std::size_t end = std::min(lower.find('.', kServices.size()), lower.size());
    const std::string name = tag.substr(kServices.size(), end - kServices.size());
    bool& lacks = lacks_weight.try_emplace(name, true).first->second;
    if (std::string_view(lower).substr(end).starts_with(kWeight)) lacks = false;
  }
  // An HTTP tag would make Traefik add an unwanted HTTP route to a TCP or UDP service.
  if (has_other && !has_http) return;
  // Skip a canary, because this name would merge its own Traefik service with the main one.
  if (lacks_weight.empty() && !is_canary)
    lacks_weight.emplace(traefik_name(instance.service), true);
  for (const auto& [name, lacks] : lacks_weight) {
    if (!lacks || name.empty()) continue;
    tags.push_back(std::string(kServices).append(name).append(kWeight).append(
        std::to_string(instance.weight)));
  }
}

// Any client that registers can write this metadata, so accept only a shallow JSON object.
Json tagged_addresses_in(const std::string& text) {
  const auto limit_depth = [](int depth, Json::parse_event_t, Json&) { return depth <= 2; };
  Json parsed = Json::parse(text, limit_depth, /*allow_exceptions=*/false);
  return parsed.is_object() ? parsed : Json::object();
}

// The data that an instance's JSON representations have in common.
struct InstanceFields {
  InstanceFields(const KnownInstance& of, std::uint64_t changed_at, const CatalogOptions& options)
      : known(of), instance(of.instance), index(changed_at), datacenter(options.datacenter) {
    if (auto parsed = parse_host_port(instance.address)) at = *std::move(parsed);
    if (options.traefik_weights) add_traefik_weights(instance, tags);
  }

  // Returns the instance's metadata value with this name, or nullptr if it is absent.
  const std::string* mark(const char* name) const {
    const auto found = instance.metadata.find(name);
    return found == instance.metadata.end() ? nullptr : &found->second;
  }
  const std::string& id() const {
    return mark(marks::kId) != nullptr ? *mark(marks::kId) : instance.id;
  }
  // Traefik matches a status to its instance by node id and service id. Applications on different
  // hosts often choose the same service id, so the node id must differ.
  std::string node_id() const { return mark(marks::kId) != nullptr ? instance.address : ""; }
  Json with_tagged_addresses(Json fields, const char* name) const {
    if (const auto* text = mark(marks::kTaggedAddresses)) fields[name] = tagged_addresses_in(*text);
    return fields;
  }
  Json node_meta() const {
    return instance.zone.empty() ? Json::object() : Json{{"zone", instance.zone}};
  }
  Json meta() const {
    Json all = Json::object();
    const bool has_marks = mark(marks::kId) != nullptr;
    for (const auto& [name, value] : instance.metadata) {
      if (!has_marks || !name.starts_with(marks::kPrefix)) all[as_utf8(name)] = value;
    }
    if (!instance.zone.empty()) all.emplace("zone", instance.zone);
    if (!instance.version.empty()) all.emplace("version", instance.version);
    return all;
  }
  Json weights() const {
    return {{"Passing", instance.weight},
            {"Warning", mark(marks::kWarning) != nullptr ? instance.weight : 0}};
  }

  const KnownInstance& known;
  const Instance& instance;
  std::uint64_t index;
  const std::string& datacenter;
  HostPort at;
  std::vector<std::string> tags = instance.tags;
};

// Traefik rereads a service only if its checks have changed. So the check includes ModifyIndex,
// which changes with every change to the instance, even of its port or weight.
Json check_json(const InstanceFields& it) {
  const State state = state_of(it.known);
  const char* const harmless = state == State::warning ? "warning" : "passing";
  std::string output(name_of(it.instance.status));
  if (it.instance.status == InstanceStatus::up && state == State::critical) {
    output = it.instance.weight == 0 ? "weight 0" : "its address has no valid host name";
  }
  if (it.known.missing) output += ", but missing from the store";
  return {{"Node", it.at.host},
          {"CheckID", "service:" + it.id()},
          {"Name", "conclave"},
          {"Status", state == State::critical ? "critical" : harmless},
          {"Notes", it.known.decided ? it.known.decided->reason : ""},
          {"Output", output},
          {"ServiceID", it.id()},
          {"ServiceName", it.instance.service},
          {"ServiceTags", it.tags},
          {"ModifyIndex", it.index}};
}

Json checks_json(const InstanceFields& it) {
  Json checks = Json::array({check_json(it)});
  const std::string* const reason = it.mark(marks::kMaintenance);
  if (reason == nullptr || state_of(it.known) != State::critical) return checks;
  Json maintenance = checks.front();
  maintenance["CheckID"] = marks::kMaintenancePrefix + it.id();
  maintenance["Name"] = marks::kMaintenanceName;
  maintenance["Notes"] = *reason;
  checks.push_back(std::move(maintenance));
  return checks;
}

Json health_json(const InstanceFields& it) {
  Json node = {{"ID", it.node_id()},
               {"Node", it.at.host},
               {"Address", it.at.host},
               {"Datacenter", it.datacenter},
               {"Meta", it.node_meta()}};
  Json service = {{"ID", it.id()},           {"Service", it.instance.service},
                  {"Tags", it.tags},         {"Address", it.at.host},
                  {"Port", it.at.port},      {"Meta", it.meta()},
                  {"Weights", it.weights()}, {"ModifyIndex", it.index}};
  return {{"Node", std::move(node)},
          {"Service", it.with_tagged_addresses(std::move(service), "TaggedAddresses")},
          {"Checks", checks_json(it)}};
}

Json catalog_json(const InstanceFields& it) {
  return {{"ID", it.node_id()},
          {"Node", it.at.host},
          {"Address", it.at.host},
          {"Datacenter", it.datacenter},
          {"NodeMeta", it.node_meta()},
          {"ServiceID", it.id()},
          {"ServiceName", it.instance.service},
          {"ServiceTags", it.tags},
          {"ServiceAddress", it.at.host},
          {"ServicePort", it.at.port},
          {"ServiceMeta", it.meta()},
          {"ServiceWeights", it.weights()},
          {"ModifyIndex", it.index}};
}

Json target_json(const Instance& instance) {
  // Put a comma at both ends, so that the pattern ",TAG," matches a tag at any position.
  std::string tags = ",";
  for (const std::string& tag : instance.tags) tags.append(tag).append(",");
  Json labels = {{"__meta_conclave_service", instance.service},
                 {"__meta_conclave_id", instance.id},
                 {"__meta_conclave_status", std::string(name_of(instance.status))},
                 {"__meta_conclave_weight", std::to_string(instance.weight)},
                 {"__meta_conclave_zone", instance.zone},
                 {"__meta_conclave_version", instance.version},
                 {"__meta_conclave_tags", tags}};
  for (const auto& [name, value] : instance.metadata) {
    // Prometheus rejects the whole list if one label name contains an invalid character.
    std::string label = "__meta_conclave_metadata_" + name;
    std::ranges::replace_if(
        label, [](char c) { return !absl::ascii_isalnum(c); }, '_');
    if (label.ends_with(name) || !labels.contains(label)) labels[label] = value;
  }
  return {{"targets", Json::array({instance.address})}, {"labels", std::move(labels)}};
}

}  // namespace

State state_of(const KnownInstance& known) {
  if (!known.gets_requests() || registry::has_impossible_host(known.instance.address)) {
    return State::critical;
  }
  return known.instance.metadata.contains(marks::kWarning) ? State::warning : State::passing;
}

std::string instance_entry(Route route, const KnownInstance& known, std::uint64_t index,
                           const CatalogOptions& options) {
  if (route == Route::targets) return dumped(target_json(known.instance));
  const InstanceFields fields(known, index, options);
  if (route == Route::health) return dumped(health_json(fields));
  if (route == Route::instances) {
    return dumped(fields.with_tagged_addresses(catalog_json(fields), "ServiceTaggedAddresses"));
  }
  const std::string list = dumped(checks_json(fields));
  return list.substr(1, list.size() - 2);
}

std::string service_entry(std::string_view name, const std::set<std::string_view>& tags) {
  return dumped(std::string(name)) + ":" +
         dumped(std::vector<std::string>(tags.begin(), tags.end()));
}

std::string nodes_answer(const Query& query, const std::vector<InstancePointer>& instances,
                         const CatalogOptions& options) {
  std::map<std::string, Json> nodes;
  Json services = Json::object();
  for (const InstancePointer& known : instances) {
    const InstanceFields fields(*known, static_cast<std::uint64_t>(known->revision), options);
    const std::string& host = fields.at.host;
    if (query.route == Route::node ? host != query.node : nodes.contains(host)) continue;
    Json entry = health_json(fields);
    entry["Node"]["ID"] = "";
    nodes.emplace(host, entry["Node"]);
    if (query.route != Route::node) continue;
    // Instance ids are unique only within a service, so prefix a duplicate with its service.
    const std::string id = as_utf8(fields.id());
    services[services.contains(id) ? as_utf8(known->instance.service + "/" + known->instance.id)
                                   : id] = entry["Service"];
  }
  if (query.route == Route::node) {
    return nodes.empty() ? "null"
                         : dumped({{"Node", nodes.begin()->second}, {"Services", services}});
  }
  Json list = Json::array();
  for (auto& [host, node] : nodes) list.push_back(std::move(node));
  return dumped(list);
}

std::string fixed_response(Route route, const CatalogOptions& options) {
  if (route == Route::datacenters) return dumped(Json::array({options.datacenter}));
  // Clients only check that the leader's address is not empty.
  if (route == Route::leader) return dumped("conclave:0");
  return dumped({{"Config", {{"Datacenter", options.datacenter}, {"NodeName", "conclave"}}},
                 {"Member", {{"Name", "conclave"}}}});
}

}  // namespace conclave::catalog
