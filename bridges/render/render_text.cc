#include "conclave/render/render_text.h"

#include <algorithm>

#include <kainjow/mustache.hpp>

#include "conclave/base/bytes.h"
#include "conclave/base/url.h"

namespace conclave::cli {
namespace {

using kainjow::mustache::data;
using kainjow::mustache::mustache;

bool is_small(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}
bool is_letter(char c) {
  return is_small(c) || (c >= 'A' && c <= 'Z');
}
bool is_letter_or_colon(char c) {
  return is_letter(c) || c == ':';
}

// Copies plain characters, and writes any other one as ".." and two hexadecimal digits. A "." is
// copied only before a plain character or at the end, so that it cannot be taken for the beginning
// of such a code.
std::string label(std::string_view text, bool (*is_plain)(char)) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool is_last = i + 1 == text.size();
    const bool plain_dot = text[i] == '.' && (is_last ? i > 0 : is_plain(text[i + 1]));
    if (is_plain(text[i]) || plain_dot) {
      out += text[i];
    } else {
      const std::string digits = hex(static_cast<unsigned char>(text[i]));
      out += ".." + std::string(2 - digits.size(), '0') + digits;
    }
  }
  return out;
}

// Mustache reads "db.host" as the field "host" of the object "db", so names with dots are nested.
// If there is also a value "db", that one counts.
data object_of(const std::map<std::string, std::string>& values, int depth_left = 16) {
  data object;
  std::map<std::string, std::map<std::string, std::string>> nested;
  for (const auto& [name, value] : values) {
    const std::size_t dot = name.find('.');
    if (dot == std::string::npos || depth_left == 0) {
      object.set(name, value);
    } else {
      nested[name.substr(0, dot)][name.substr(dot + 1)] = value;
    }
  }
  for (const auto& [name, fields] : nested) {
    if (!values.contains(name)) object.set(name, object_of(fields, depth_left - 1));
  }
  return object;
}

data instance_data(const KnownInstance& known) {
  const Instance& instance = known.instance;
  const HostPort at = parse_host_port(instance.address).value();
  data out;
  out.set("id", instance.id);
  out.set("label", label(instance.id, is_letter_or_colon));
  out.set("address", instance.address);
  out.set("host", at.host);
  out.set("port", std::to_string(at.port));
  out.set("status", std::string(name_of(instance.status)));
  out.set("weight", std::to_string(instance.weight));
  out.set("zone", instance.zone);
  out.set("version", instance.version);
  out.set("missing", known.missing);
  out.set("metadata", object_of(instance.metadata));
  return out;
}

data list_of(std::span<const InstancePointer> instances) {
  data list{data::type::list};
  for (const InstancePointer& known : instances) list << instance_data(*known);
  return list;
}

data services_data(const RenderInput& input) {
  std::vector<std::string> names = input.services;
  if (names.empty()) {
    for (const auto& [name, service] : input.view->services()) names.push_back(name);
    std::ranges::sort(names);
  }
  data list{data::type::list};
  for (const std::string& name : names) {
    const auto service = input.view->service(name);
    data one;
    one.set("name", name);
    one.set("label", label(name, is_letter));
    one.set("small_label", label(name, is_small));
    one.set("instances", list_of(service->instances()));
    one.set("available", list_of(service->available()));
    list << one;
  }
  return list;
}

std::string host_of(const InstancePointer& known) {
  return parse_host_port(known->instance.address).value().host;
}

std::shared_ptr<const DirectoryView> with_services(const DirectoryView& view,
                                                   DirectoryView::Services services) {
  const auto unreadable = view.unreadable();
  return std::make_shared<const DirectoryView>(
      view.revision(), std::move(services),
      std::vector<std::string>(unreadable.begin(), unreadable.end()));
}

}  // namespace

std::set<std::string> named_hosts(const RenderInput& input) {
  std::set<std::string> hosts;
  for (const auto& [name, service] : input.view->services()) {
    const bool wanted =
        input.services.empty() || std::ranges::find(input.services, name) != input.services.end();
    if (!wanted) continue;
    for (const InstancePointer& known : service->instances()) hosts.insert(host_of(known));
  }
  std::erase_if(hosts, is_bindable_host);
  return hosts;
}

AdjustedView without_hosts(const std::shared_ptr<const DirectoryView>& view,
                           const std::set<std::string>& hosts) {
  if (hosts.empty()) return {view};
  AdjustedView out;
  DirectoryView::Services services = view->services();
  for (auto& [name, service] : services) {
    std::vector<InstancePointer> rest;
    for (const InstancePointer& known : service->instances()) {
      const std::string host = host_of(known);
      if (!hosts.contains(host)) {
        rest.push_back(known);
        continue;
      }
      out.notes.push_back(name + "/" + known->instance.id + " is left out: " + host +
                          " has no address");
    }
    service = std::make_shared<const ServiceView>(std::move(rest));
  }
  std::ranges::sort(out.notes);
  out.view = with_services(*view, std::move(services));
  return out;
}

AdjustedView LastInstances::add_to(const std::shared_ptr<const DirectoryView>& view) const {
  AdjustedView out;
  DirectoryView::Services services = view->services();
  for (const auto& [name, last] : last_) {
    const auto present = view->service(name);
    const std::int64_t count = std::ssize(present->available());
    if (count >= min_) continue;
    std::map<std::string, InstancePointer> all;
    for (const InstancePointer& known : present->instances()) all[known->instance.id] = known;
    for (const InstancePointer& known : last->available()) {
      InstancePointer& shown = all[known->instance.id];
      if (!shown || !shown->gets_requests()) shown = known;
    }
    std::vector<InstancePointer> instances;
    for (const auto& [id, known] : all) instances.push_back(known);
    services[name] = std::make_shared<const ServiceView>(std::move(instances));
    out.notes.push_back(name + " keeps its last instances: only " + std::to_string(count) +
                        " get requests, and --min is " + std::to_string(min_));
  }
  std::ranges::sort(out.notes);
  out.view = out.notes.empty() ? view : with_services(*view, std::move(services));
  return out;
}

void LastInstances::written(const DirectoryView& view) {
  if (min_ == 0) return;
  for (const auto& [name, service] : view.services()) {
    if (std::ssize(service->available()) >= min_) last_[name] = service;
  }
}

Result<std::string> render(const std::string& text, const RenderInput& input) {
  mustache made(text);
  if (!made.is_valid()) return Error{Errc::invalid_argument, made.error_message()};
  made.set_custom_escape([](const std::string& value) { return value; });
  data root;
  if (input.view) root.set("services", services_data(input));
  data keys{data::type::list};
  std::map<std::string, std::string> values;
  for (const KeyValue& kv : input.keys) {
    const std::string name = kv.key.substr(input.prefix.size());
    data one;
    one.set("key", kv.key);
    one.set("name", name);
    one.set("value", kv.value);
    keys << one;
    values[name] = kv.value;
  }
  root.set("keys", keys);
  root.set("value", object_of(values));
  root.set("set", object_of(input.values));
  return made.render(root);
}

}  // namespace conclave::cli
