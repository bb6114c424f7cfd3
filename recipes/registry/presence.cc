#include "conclave/registry/presence.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/session/fields.h"

namespace conclave::registry {
namespace {

std::string home_text(std::uint64_t cluster_id, LeaseId lease) {
  return formatted("{:x}/{:x}", cluster_id, lease);
}

Result<Instance> instance_in(const KeyValue& record) {
  return decode_instance(parse_presence_key(record.key).value(),
                         {.value = Presence::of(record).instance});
}

}  // namespace

std::string Presence::encode(std::uint64_t cluster_id, LeaseId lease) const {
  session::Fields fields;
  fields.set("instance", instance);
  fields.set("size", size);
  fields.set("newest", newest);
  fields.set("home", home_text(cluster_id, lease));
  // Make the record a valid override, because release 0.11 reports unknown keys as unreadable.
  return fields.encode() + "reason=a presence record, which overrides nothing\nweight=100\n";
}

Presence Presence::of(const KeyValue& record) {
  const session::Fields fields = session::Fields::of(record.value);
  return {fields.text("instance"), fields.bounded_number("size"), fields.bounded_number("newest")};
}

Census::Census(std::span<const KeyValue* const> keys, std::uint64_t cluster_id) {
  const auto find = [keys](const std::string& key) -> const KeyValue* {
    const auto found = std::ranges::lower_bound(keys, key, {}, &KeyValue::key);
    return found != keys.end() && (*found)->key == key ? *found : nullptr;
  };
  // Each instance takes a census of all others, so decode only the records that may be draining.
  const auto is_draining = [](const std::string& record) {
    return record.contains("draining") && session::Fields::of(record).text("status") == "draining";
  };
  std::vector<const KeyValue*> present;
  for (const KeyValue* kv : keys) {
    if (kv->key.ends_with("/instance") && !is_draining(kv->value)) {
      ++size;
      newest = std::max(newest, kv->create_revision);
    }
    const std::optional<EntryName> name = parse_presence_key(kv->key);
    if (!name) continue;
    if (find(instance_key(name->service, name->id)) != nullptr) {
      present.push_back(kv);
      continue;
    }
    if (const KeyValue* decided = find(override_key(name->service, name->id))) {
      if (const auto read = decode_override(*decided); read && !gets_requests({}, *read)) continue;
    }
    const std::string home = session::Fields::of(kv->value).text("home");
    if (home == home_text(cluster_id, kv->lease) && instance_in(*kv)) vanished.push_back(kv);
  }
  if (vanished.empty()) return;
  oldest = std::ranges::min(vanished, {}, &KeyValue::mod_revision);
  former_size = Presence::of(*oldest).size;
  if (former_size == 0) former_size = size + std::ssize(vanished);
  is_agreed = std::ranges::all_of(present, [this](const KeyValue* record) {
    const Presence counted = Presence::of(*record);
    return counted.size == 0 || (counted.size <= size && counted.newest == newest);
  });
}

bool Census::is_lost(const KeyValue& record) const {
  const std::int64_t counted = Presence::of(record).size;
  return size < former_size && (counted == 0 || size < counted);
}

std::vector<LostInstance> Census::lost() const {
  std::vector<LostInstance> all;
  for (const KeyValue* record : vanished) {
    if (!is_lost(*record)) continue;
    LostInstance one{instance_in(*record).value(),
                     origin_of({.value = Presence::of(*record).instance})};
    if (one.origin.has_address || one.instance.runs_at_announcer) one.host = one.origin.host;
    if (one.host.empty()) one.host = parse_host_port(one.instance.address).value().host;
    all.push_back(std::move(one));
  }
  return all;
}

}  // namespace conclave::registry
