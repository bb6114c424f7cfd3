#include "conclave/registry/instance.h"

#include <algorithm>
#include <array>

#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/url.h"
#include "conclave/session/key_part.h"

namespace conclave {
namespace {

// HAProxy's maximum weight; nginx and DNS allow more.
constexpr std::int64_t kWeightMax = 256;
// Keeps a transaction of many instances below the size that stores accept.
constexpr std::size_t kTextMax = 8192;
constexpr std::size_t kTagsMax = 256;

constexpr std::array<std::string_view, 4> kStatusNames = {"starting", "up", "draining", "down"};

Error wrong(std::string_view field, std::string_view what) {
  return {Errc::invalid_argument, std::string(field) + " " + std::string(what)};
}

// "999.1.1.1" is not a valid address, and programs would send useless DNS queries for it.
bool is_broken_number(const std::string& host) {
  const std::string last = host.substr(host.rfind('.') + 1);
  return !last.empty() && last.find_first_not_of("0123456789") == std::string::npos &&
         !is_bindable_host(host);
}

Result<void> check_weight(std::int64_t weight) {
  if (weight >= 0 && weight <= kWeightMax) return {};
  return wrong("weight", formatted("must be from 0 to {}, not {}", kWeightMax, weight));
}

Result<void> check_metadata(const std::map<std::string, std::string>& metadata) {
  std::size_t size = 0;
  for (const auto& [name, value] : metadata) {
    if (Result<void> good = session::check_part("a name in metadata", name); !good) return good;
    if (name.contains('=')) return wrong("metadata " + name, "must not have a =");
    size += name.size() + value.size();
  }
  if (size > kTextMax) {
    return wrong("metadata", formatted("must not be longer than {} bytes", kTextMax));
  }
  return {};
}

Result<void> check_tags(const std::vector<std::string>& tags) {
  if (tags.size() > kTagsMax) {
    return wrong("tags", formatted("must not be more than {}", kTagsMax));
  }
  std::size_t size = 0;
  for (const std::string& tag : tags) {
    if (tag.empty()) return wrong("a tag", "must not be empty");
    size += tag.size();
  }
  if (size <= kTextMax) return {};
  return wrong("tags", formatted("must not be longer than {} bytes together", kTextMax));
}

}  // namespace

std::string_view name_of(InstanceStatus status) {
  return kStatusNames.at(static_cast<std::size_t>(status));
}

Result<InstanceStatus> parse_status(std::string_view name) {
  const auto* const found = std::ranges::find(kStatusNames, name);
  if (found != kStatusNames.end()) {
    return static_cast<InstanceStatus>(found - kStatusNames.begin());
  }
  return wrong("status", "must be starting, up, draining or down, not " + std::string(name));
}

Result<HostPort> parse_host_port(std::string_view address) {
  // Addresses are written into configurations, where other characters could mean something.
  const bool plain = is_alphanumeric_or(address, "-._:[]%");
  const Result<Url> url = parse_url("http://" + std::string(address));
  if (!plain || !url || url->port == 0 || is_broken_number(url->host)) {
    return Error{Errc::invalid_argument,
                 "\"" + std::string(address) +
                     "\" is no address: it takes a host and a port, such as 10.0.0.7:8080"};
  }
  return HostPort{url->host, url->port};
}

Result<void> Instance::check() const {
  if (Result<void> good = session::check_part("service", service); !good) return good;
  if (Result<void> good = session::check_part("id", id); !good) return good;
  if (const auto parsed = parse_host_port(address); !parsed) {
    return wrong("address", parsed.error().message);
  }
  if (Result<void> good = check_weight(weight); !good) return good;
  for (const auto& [field, text] : {std::pair("zone", zone), std::pair("version", version)}) {
    if (text.empty()) continue;
    if (Result<void> good = session::check_part(field, text); !good) return good;
  }
  if (Result<void> good = check_tags(tags); !good) return good;
  return check_metadata(metadata);
}

bool InstanceSelector::matches(const Instance& instance) const {
  const auto has_tag = [&](const std::string& tag) {
    return std::ranges::contains(instance.tags, tag);
  };
  return (zone.empty() || zone == instance.zone) &&
         (version.empty() || version == instance.version) && std::ranges::all_of(tags, has_tag) &&
         std::ranges::includes(instance.metadata, metadata);
}

Result<void> InstanceOverride::check() const {
  if (!status && !weight) return wrong("an override", "must have a status or a weight");
  if (reason.size() > kTextMax) {
    return wrong("reason", formatted("must not be longer than {} bytes", kTextMax));
  }
  return weight ? check_weight(*weight) : Result<void>{};
}

}  // namespace conclave
