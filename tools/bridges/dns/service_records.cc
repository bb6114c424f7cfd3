#include "conclave/dns/service_records.h"

#include <algorithm>
#include <numeric>
#include <set>
#include <utility>

#include <arpa/inet.h>

#include "conclave/base/crc32c.h"
#include "conclave/base/random.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/text.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/other_forms.h"

namespace conclave::dns {
namespace {

// Scrambles the CRC, because a plain CRC would space similar addresses regularly on the ring.
std::uint32_t rank_of(std::string_view bytes) {
  return static_cast<std::uint32_t>(Random(crc32c(bytes)).next());
}

// The label that SRV records give as the instance's target. All leaders of an election have the id
// "leader", and HAProxy closes a former leader's sessions only if the target's name changes.
std::string target_label_of(const Instance& instance) {
  return registry::instance_label(instance.id == "leader" ? instance.address : instance.id);
}

std::vector<Record> records_of(const Instance& instance, const std::string& zone) {
  const Result<HostPort> at = parse_host_port(instance.address);
  if (!at || registry::has_impossible_host(instance.address)) return {};
  const bool is_far = !zone.empty() && instance.zone != zone;
  const std::string address = address_bytes(at->host);
  std::vector<Record> records{{.type = Record::Type::srv,
                               .is_far = is_far,
                               .rank = rank_of(instance.address),
                               .target = address.empty() ? at->host : target_label_of(instance),
                               .port = at->port,
                               .weight = static_cast<std::uint16_t>(instance.weight),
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

// Whether a tag such as "v1.2" is a valid dotted DNS name. A tag with a gateway's rule is not.
bool is_dotted_tag(const std::string& tag) {
  constexpr std::size_t kBytesMax = 63;
  return tag.contains('.') && tag.size() <= kBytesMax && is_alphanumeric_or(tag, ".-_");
}

// The tag "v1.2" gives "v1-2" and "v1.2", and also ".2" for has_tag_below().
std::set<std::string> tag_labels_of(const Instance& instance) {
  std::set<std::string> labels;
  for (const std::string& tag : instance.tags) {
    labels.insert(registry::dns_label(tag));
    labels.insert(underscored_label(tag));
    if (!is_dotted_tag(tag)) continue;
    const std::string name = lower_cased(tag);
    labels.insert(name);
    for (auto dot = name.find('.'); dot != std::string::npos; dot = name.find('.', dot + 1)) {
      labels.insert(name.substr(dot));
    }
  }
  return labels;
}

// Returns the instance's DNS labels. They include its id, if the id is a valid label except for
// "_".
std::set<std::string> instance_labels_of(const Instance& instance) {
  std::set<std::string> labels{registry::instance_label(instance.id), target_label_of(instance)};
  if (instance.id == underscored_label(instance.id)) labels.insert(instance.id);
  return labels;
}

}  // namespace

std::string address_bytes(const std::string& host) {
  char bytes[16];
  if (::inet_pton(AF_INET, host.c_str(), bytes) == 1) return {bytes, 4};
  if (::inet_pton(AF_INET6, host.c_str(), bytes) == 1) return {bytes, 16};
  return {};
}

std::string underscored_label(std::string_view name) {
  std::string label = registry::dns_label(name);
  for (std::size_t i = 0; i < name.size(); ++i) {
    if (name[i] == '_') label[i] = '_';
  }
  return label;
}

void RecordRing::count(std::vector<Record> records, int change) {
  for (Record& record : records) {
    const auto at = ring_.try_emplace(std::move(record), 0).first;
    at->second += change;
    if (at->second == 0) ring_.erase(at);
  }
}

bool RecordRing::has(Record::Type type) const {
  const auto first = ring_.lower_bound({.type = type});
  return first != ring_.end() && first->first.type == type;
}

bool RecordRing::offer(Record::Type type, std::string_view client,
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

// Both lists are sorted by id, and share the instances that have not changed.
void ServiceRecords::show(const std::shared_ptr<const ServiceView>& view, Instant now) {
  if (view != view_) {
    const auto before = view_->instances();
    const auto after = view->instances();
    auto old = before.begin();
    auto present = after.begin();
    while (old != before.end() || present != after.end()) {
      const bool has_both = old != before.end() && present != after.end();
      if (has_both && *old == *present) {
        ++old;
        ++present;
      } else if (has_both && (*old)->instance.id == (*present)->instance.id) {
        add(**present++, remove(**old++));
      } else if (has_both ? (*old)->instance.id < (*present)->instance.id : old != before.end()) {
        remove(**old++);
      } else {
        add(**present++, Instant());
      }
    }
    view_ = view;
    weight_unit_ = 0;
    for (const InstancePointer& known : view->available()) {
      weight_unit_ = std::gcd(weight_unit_, known->instance.weight);
    }
  }
  now_ = now;
}

void ServiceRecords::add(const KnownInstance& known, Instant grace_end) {
  count(known, 1);
  if (!known.gets_requests()) grace_end_ = std::max(grace_end_, grace_end);
  for (const std::string& label : instance_labels_of(known.instance)) {
    by_label_.emplace(label, Named{&known, grace_end});
  }
}

Instant ServiceRecords::remove(const KnownInstance& known) {
  count(known, -1);
  Instant grace_end{};
  for (const std::string& label : instance_labels_of(known.instance)) {
    const auto [first, last] = by_label_.equal_range(label);
    const auto at =
        std::find_if(first, last, [&](auto& one) { return one.second.known == &known; });
    grace_end = by_label_.extract(at).mapped().grace_end;
  }
  return known.gets_requests() ? now_ + grace_ : grace_end;
}

void ServiceRecords::count(const KnownInstance& known, int change) {
  if (known.instance.status == InstanceStatus::draining) draining_ += change;
  if (!known.gets_requests()) return;
  std::vector<Record> records = records_of(known.instance, zone_);
  for (const std::string& tag_label : tag_labels_of(known.instance)) {
    Tag& tag = tags_[tag_label];
    tag.instances += change;
    if (tag.ring) tag.ring->count(records, change);
    if (tag.instances == 0) tags_.erase(tag_label);
  }
  available_.count(std::move(records), change);
}

const RecordRing* ServiceRecords::tagged(const std::string& label) {
  const auto found = tags_.find(label);
  if (found == tags_.end()) return nullptr;
  std::optional<RecordRing>& ring = found->second.ring;
  if (ring) return &*ring;
  RecordRing& made = ring.emplace();
  for (const InstancePointer& known : view_->available()) {
    const Instance& instance = known->instance;
    if (!tag_labels_of(instance).contains(label)) continue;
    made.count(records_of(instance, zone_), 1);
  }
  return &made;
}

std::optional<std::vector<Record>> ServiceRecords::of_instance(const std::string& label) const {
  const auto [first, last] = by_label_.equal_range(label);
  if (first == last) return std::nullopt;
  std::vector<Record> records;
  for (auto at = first; at != last; ++at) {
    const auto& [known, grace_end] = at->second;
    const bool is_leaving = known->instance.status == InstanceStatus::draining || now_ < grace_end;
    for (Record& record : records_of(known->instance, zone_)) {
      if (known->gets_requests() || (is_leaving && record.type != Record::Type::srv)) {
        records.push_back(std::move(record));
      }
    }
  }
  std::ranges::sort(records);
  return records;
}

}  // namespace conclave::dns
