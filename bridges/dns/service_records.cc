#include "conclave/dns/service_records.h"

#include <algorithm>
#include <utility>

#include <arpa/inet.h>

#include "conclave/base/crc32c.h"
#include "conclave/base/random.h"
#include "conclave/registry/impossible_host.h"
#include "conclave/registry/other_forms.h"

namespace conclave::dns {
namespace {

// HAProxy divides the weight of an SRV record by this. For other clients only the ratios count.
constexpr std::int64_t kWeightFactor = 256;

// A CRC alone would put similar addresses at regular distances.
std::uint32_t rank_of(std::string_view bytes) {
  return static_cast<std::uint32_t>(Random(crc32c(bytes)).next());
}

// Empty if the host is a name.
std::string address_bytes(const std::string& host) {
  char bytes[16];
  if (::inet_pton(AF_INET, host.c_str(), bytes) == 1) return {bytes, 4};
  if (::inet_pton(AF_INET6, host.c_str(), bytes) == 1) return {bytes, 16};
  return {};
}

std::vector<Record> records_of(const Instance& instance, const std::string& label,
                               const std::string& zone) {
  const Result<HostPort> at = parse_host_port(instance.address);
  if (!at || registry::has_impossible_host(instance.address)) return {};
  const bool is_far = !zone.empty() && instance.zone != zone;
  const std::string address = address_bytes(at->host);
  const std::int64_t weight = std::min<std::int64_t>(instance.weight * kWeightFactor, UINT16_MAX);
  std::vector<Record> records{{.type = Record::Type::srv,
                               .is_far = is_far,
                               .rank = rank_of(instance.address),
                               .target = address.empty() ? at->host : label,
                               .port = at->port,
                               .weight = static_cast<std::uint16_t>(weight),
                               .address = address}};
  if (address.empty()) {
    records.push_back({.type = Record::Type::cname,
                       .is_far = is_far,
                       .rank = rank_of(at->host),
                       .target = at->host});
    return records;
  }
  records.push_back({.type = address.size() == 4 ? Record::Type::a : Record::Type::aaaa,
                     .is_far = is_far,
                     .rank = rank_of(address),
                     .address = address});
  return records;
}

}  // namespace

std::string underscored_label(std::string_view name) {
  std::string label = registry::dns_label(name);
  for (std::size_t i = 0; i < name.size(); ++i) {
    if (name[i] == '_') label[i] = '_';
  }
  return label;
}

// Both lists are sorted by id, and share the instances that have not changed.
void ServiceRecords::show(const std::shared_ptr<const ServiceView>& view) {
  if (view == view_) return;
  const auto before = view_->available();
  const auto after = view->available();
  auto old = before.begin();
  auto present = after.begin();
  while (old != before.end() || present != after.end()) {
    const bool has_both = old != before.end() && present != after.end();
    if (has_both && *old == *present) {
      ++old;
      ++present;
    } else if (has_both ? (*old)->instance.id <= (*present)->instance.id : old != before.end()) {
      count((*old++)->instance, -1);
    } else {
      count((*present++)->instance, 1);
    }
  }
  view_ = view;
}

void ServiceRecords::count(const Instance& instance, int change) {
  const std::string label = registry::instance_label(instance.id);
  for (Record& record : records_of(instance, label, zone_)) {
    const auto at = ring_.try_emplace(std::move(record), 0).first;
    at->second += change;
    if (at->second == 0) ring_.erase(at);
  }
  const auto list_under = [&](const std::string& name) {
    if (change > 0) {
      by_label_.emplace(name, &instance);
      return;
    }
    const auto [first, last] = by_label_.equal_range(name);
    by_label_.erase(std::find_if(first, last, [&](auto& one) { return one.second == &instance; }));
  };
  list_under(label);
  if (instance.id != label && instance.id == underscored_label(instance.id))
    list_under(instance.id);
}

bool ServiceRecords::has(Record::Type type) const {
  const auto first = ring_.lower_bound({.type = type});
  return first != ring_.end() && first->first.type == type;
}

bool ServiceRecords::offer(Record::Type type, std::string_view client,
                           const std::function<bool(const Record&)>& take) const {
  for (const bool is_far : {false, true}) {
    const auto start = ring_.lower_bound({.type = type, .is_far = is_far, .rank = rank_of(client)});
    for (auto at = start; at != ring_.end(); ++at) {
      if (at->first.type != type || at->first.is_far != is_far) break;
      if (!take(at->first)) return false;
    }
    for (auto at = ring_.lower_bound({.type = type, .is_far = is_far}); at != start; ++at) {
      if (!take(at->first)) return false;
    }
  }
  return true;
}

std::vector<Record> ServiceRecords::of_instance(const std::string& label) const {
  std::vector<Record> records;
  for (auto [at, last] = by_label_.equal_range(label); at != last; ++at) {
    const std::vector<Record> more = records_of(*at->second, label, zone_);
    records.insert(records.end(), more.begin(), more.end());
  }
  std::ranges::sort(records);
  return records;
}

}  // namespace conclave::dns
