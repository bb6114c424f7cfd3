#include "conclave/registry/entries.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/utf8.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"

namespace conclave::registry {
namespace {

using session::Fields;

constexpr std::string_view kMetadata = "metadata.";
// No id begins like this in a key, because "+" is encoded there.
constexpr std::string_view kSeen = "/+seen:";
constexpr std::string_view kTag = "tag.";
// Tags are numbered with three digits, so that the order of their names is their own.
constexpr std::size_t kTagDigits = 3;
constexpr std::size_t kCheckFailureBytesMax = 300;

Error unreadable(const KeyValue& kv, std::string_view what) {
  return {Errc::refused, "cannot read " + kv.key + ": " + std::string(what)};
}

// Values that people write may lack the last newline.
std::optional<Fields> fields_of(std::string_view value) {
  std::string text(value);
  if (!text.ends_with('\n')) text += '\n';
  return Fields::decode(text);
}

Result<std::optional<InstanceStatus>> status_in(const Fields& fields) {
  if (!fields.has("status")) return std::optional<InstanceStatus>();
  const Result<InstanceStatus> status = parse_status(fields.text("status"));
  if (!status) return status.error();
  return std::optional(*status);
}

// Adds a decision to the one before it.
InstanceOverride added_to(const KeyValue& kv, InstanceOverride decided) {
  const Result<InstanceOverride> before = decode_override(kv);
  if (!before) return decided;
  if (decided.reason.empty() && !decided.status) decided.reason = before->reason;
  if (!decided.status) decided.status = before->status;
  if (!decided.weight) decided.weight = before->weight;
  return decided;
}

// What the owner of a layer has noted on it, which has to survive a change of that layer.
std::string owners_notes(const KeyValue& kv) {
  constexpr std::string_view kOwnFields[] = {"status", "weight", "reason",
                                             "host",   "before", "owner"};
  Fields notes;
  for (auto& [name, value] : fields_of(kv.value).value_or(Fields()).below("")) {
    if (std::ranges::count(kOwnFields, name) == 0) notes.set(name, std::move(value));
  }
  return notes.encode();
}

std::string encode_marked(const InstanceOverride& decided, const HostMark& mark) {
  Fields fields;
  fields.set("host", mark.host);
  if (!mark.before.empty()) fields.set("before", mark.before);
  if (!mark.owner.empty()) fields.set("owner", mark.owner);
  return encode(decided) + fields.encode();
}

Fields location_fields(const Instance& instance, const Origin& origin) {
  Fields fields;
  fields.set("address", instance.address);
  if (!instance.version.empty()) fields.set("version", instance.version);
  if (!origin.fingerprint.empty()) fields.set("fingerprint", origin.fingerprint);
  // Not "host": in any key of a service, release 0.11 takes that for the mark of a drain.
  if (!origin.host.empty()) fields.set("host_name", origin.host);
  if (instance.runs_at_announcer) fields.set("runs_here", "1");
  if (origin.has_address) fields.set("own_address", "1");
  return fields;
}

}  // namespace

std::string registry_prefix() {
  return std::string(roots::kServices);
}
std::string service_prefix(std::string_view service) {
  return registry_prefix() + session::encode_part(service) + "/";
}
std::string instance_prefix(std::string_view service, std::string_view id) {
  return service_prefix(service) + session::encode_part(id) + "/";
}
std::string instance_key(std::string_view service, std::string_view id) {
  return instance_prefix(service, id) + "instance";
}
std::string override_key(std::string_view service, std::string_view id) {
  return instance_prefix(service, id) + "override";
}
std::string presence_key(std::string_view service, std::string_view id) {
  return override_key(service, id).replace(service_prefix(service).size() - 1, 1, kSeen);
}

std::vector<Compare> still_registered(const Instance& instance, Incarnation incarnation) {
  const std::string key = instance_key(instance.service, instance.id);
  // An absent key has the create revision 0, and no key has -1.
  return {created_at(key, incarnation.create_revision == 0 ? -1 : incarnation.create_revision),
          {.key = key, .target = Compare::Target::lease, .number = incarnation.lease}};
}

std::optional<EntryName> parse_key(std::string_view key) {
  if (!key.starts_with(roots::kServices) || key.contains(kSeen)) return std::nullopt;
  key.remove_prefix(roots::kServices.size());
  const std::size_t first = key.find('/');
  if (first == 0 || first == std::string_view::npos) return std::nullopt;
  const std::size_t second = key.find('/', first + 1);
  if (second == first + 1 || second == std::string_view::npos) return std::nullopt;
  const std::string_view kind = key.substr(second + 1);
  if (kind != "instance" && kind != "override") return std::nullopt;
  return EntryName{
      kind == "instance" ? EntryName::Kind::instance : EntryName::Kind::override_,
      session::decode_part(key.substr(0, first)),
      session::decode_part(key.substr(first + 1, second - first - 1)),
  };
}

std::optional<EntryName> parse_presence_key(std::string_view key) {
  const std::size_t seen = key.find(kSeen);
  if (seen == std::string_view::npos || !key.ends_with("/override")) return std::nullopt;
  return parse_key(std::string(key).replace(seen, kSeen.size(), "/"));
}

std::string encode(const Instance& instance, const Announcer& announcer, const Origin& origin) {
  Fields fields = location_fields(instance, origin);
  fields.set("status", std::string(name_of(instance.status)));
  fields.set("weight", instance.weight);
  if (!instance.zone.empty()) fields.set("zone", instance.zone);
  for (const auto& [name, value] : instance.metadata) {
    fields.set(std::string(kMetadata) + name, value);
  }
  for (std::size_t i = 0; i < instance.tags.size(); ++i) {
    std::string name = std::to_string(i);
    name.insert(0, kTagDigits - std::min(kTagDigits, name.size()), '0').insert(0, kTag);
    fields.set(std::move(name), instance.tags[i]);
  }
  const bool is_ill =
      instance.status == InstanceStatus::starting || instance.status == InstanceStatus::down;
  if (is_ill && !instance.check_failure.empty()) {
    fields.set("check_failure", as_utf8(instance.check_failure.substr(0, kCheckFailureBytesMax)));
  }
  fields.set("process", std::to_string(announcer.began) + "-" + hex(announcer.nonce));
  return fields.encode();
}

std::string encode_location(const Instance& instance, const Origin& origin) {
  return location_fields(instance, origin).encode();
}

std::string encode(const InstanceOverride& decided) {
  Fields fields;
  if (decided.status) fields.set("status", std::string(name_of(*decided.status)));
  if (decided.weight) fields.set("weight", *decided.weight);
  if (!decided.reason.empty()) fields.set("reason", decided.reason);
  return fields.encode();
}

Result<Instance> decode_instance(const EntryName& name, const KeyValue& kv) {
  const std::optional<Fields> fields = fields_of(kv.value);
  if (!fields) return unreadable(kv, "it takes lines of the form name=value");
  Instance instance;
  instance.service = name.service;
  instance.id = name.id;
  instance.address = fields->text("address");
  const auto status = status_in(*fields);
  if (!status) return unreadable(kv, status.error().message);
  instance.status = status->value_or(InstanceStatus::up);
  const auto weight = fields->number("weight", instance.weight);
  if (!weight) return unreadable(kv, "weight must be a number");
  instance.weight = *weight;
  instance.zone = fields->text("zone");
  instance.version = fields->text("version");
  instance.check_failure = fields->text("check_failure");
  instance.runs_at_announcer = fields->has("runs_here");
  instance.metadata = fields->below(kMetadata);
  for (auto& [number, tag] : fields->below(kTag)) instance.tags.push_back(std::move(tag));
  if (const Result<void> good = instance.check(); !good) {
    return unreadable(kv, good.error().message);
  }
  return instance;
}

Result<InstanceOverride> decode_override(const KeyValue& kv) {
  const std::optional<Fields> fields = fields_of(kv.value);
  if (!fields) return unreadable(kv, "it takes lines of the form name=value");
  InstanceOverride decided;
  const auto status = status_in(*fields);
  if (!status) return unreadable(kv, status.error().message);
  decided.status = *status;
  if (fields->has("weight")) {
    decided.weight = fields->number("weight");
    if (!decided.weight) return unreadable(kv, "weight must be a number");
  }
  decided.reason = fields->text("reason");
  if (const Result<void> good = decided.check(); !good) {
    return unreadable(kv, good.error().message);
  }
  return decided;
}

Instance overridden(Instance instance, const std::optional<InstanceOverride>& decided) {
  if (decided && decided->status) instance.status = *decided->status;
  if (decided && decided->weight) instance.weight = *decided->weight;
  return instance;
}

bool gets_requests(const Instance& instance, const std::optional<InstanceOverride>& decided) {
  const Instance shown =
      overridden({.status = instance.status, .weight = instance.weight}, decided);
  return shown.status == InstanceStatus::up && shown.weight > 0;
}

HostMark host_mark_of(const KeyValue& kv) {
  const std::optional<Fields> fields = fields_of(kv.value);
  return fields ? HostMark{fields->text("host"), fields->text("before"), fields->text("owner")}
                : HostMark();
}

std::string with_decision(const KeyValue& kv, const InstanceOverride& decided) {
  HostMark mark = host_mark_of(kv);
  if (mark.host.empty() || decided.status) return encode(added_to(kv, decided));
  // A new weight is to outlast the machine's drain, and must not make that permanent.
  mark.before = with_decision({.value = mark.before}, decided);
  return encode_marked(added_to(kv, decided), mark) + owners_notes(kv);
}

std::string with_host_decision(const KeyValue& kv, const std::string& host,
                               const InstanceOverride& decided, const std::string& owner) {
  const HostMark mark = host_mark_of(kv);
  std::string before = mark.host.empty() || !mark.owner.empty() ? kv.value : mark.before;
  if (!owner.empty()) before = without_host_decision(kv, host, owner);
  return encode_marked(added_to(kv, decided), {host, std::move(before), owner});
}

std::string without_host_decision(const KeyValue& kv, const std::string& host,
                                  const std::string& owner) {
  HostMark mark = host_mark_of(kv);
  if (mark.host == host && (owner.empty() || mark.owner == owner)) return mark.before;
  const Result<InstanceOverride> top = decode_override(kv);
  if (mark.host.empty() || owner.empty() || !top) return kv.value;
  std::string below = without_host_decision({.value = mark.before}, host, owner);
  if (below == mark.before) return kv.value;
  mark.before = std::move(below);
  return encode_marked(*top, mark) + owners_notes(kv);
}

Txn replace_override(const KeyValue& kv, const std::string& value) {
  return {.compares = {modified_at(kv.key, kv.mod_revision)},
          .success = {value.empty() ? Op(Delete{kv.key}) : Op(Put{kv.key, value})}};
}

Announcer announcer_of(const KeyValue& kv) {
  const std::string text = fields_of(kv.value).value_or(Fields()).text("process");
  std::string_view rest = text;
  const auto began = parse_integer<decltype(Announcer::began)>(take_until(rest, '-'));
  const auto nonce = parse_integer<decltype(Announcer::nonce)>(rest, 16);
  return began && nonce ? Announcer{.began = *began, .nonce = *nonce} : Announcer();
}

Origin origin_of(const KeyValue& kv) {
  const Fields fields = fields_of(kv.value).value_or(Fields());
  return {fields.text("fingerprint"), fields.has("own_address"), fields.text("host_name")};
}

}  // namespace conclave::registry
