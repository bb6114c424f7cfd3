#include "conclave/semaphore/entries.h"

#include <algorithm>
#include <limits>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/session/fields.h"

namespace conclave::semaphore {
namespace {

using session::Fields;

constexpr const char* kFailedState = "failed";

std::optional<Share> share_of(const Fields& fields, std::string_view name) {
  const Result<Share> share = Share::parse(name, fields.text(name));
  return share ? std::optional(*share) : std::nullopt;
}

// Finds one number without decoding the other fields, which matters with thousands of holders.
// `label` is the field's name followed by "=".
std::optional<std::int64_t> number_after(std::string_view label, std::string_view value) {
  for (std::size_t end = value.find('\n'); end != std::string_view::npos; end = value.find('\n')) {
    if (value.starts_with(label)) {
      return parse_integer<std::int64_t>(value.substr(label.size(), end - label.size()));
    }
    value.remove_prefix(end + 1);
  }
  return std::nullopt;
}

}  // namespace

Keys::Keys(std::string_view name)
    : root(std::string(roots::kSemaphores) + encode_part(name) + "/"),
      limit(root + "limit"),
      gate(root + "g/"),
      holders(root + "h/"),
      timers(root + "o/"),
      runs(root + "r/"),
      zones(root + "z/") {}

std::string Keys::run(std::string_view id) const {
  return runs + (is_generated_id(id) ? std::string(id) : encode_part(id));
}

std::string Keys::zone_of(std::string_view key_in_queue) const {
  return decode_part(key_in_queue.substr(zones.size(), key_in_queue.rfind('/') - zones.size()));
}

std::string Keys::receipt(std::string_view id, const PermitPin& pin) const {
  return latest_pin(id) + "+" + encode_part(pin.token);
}

Result<void> check_id(std::string_view id) {
  if (is_generated_id(id)) return Error{Errc::invalid_argument, "id must not begin with +"};
  return check_part("id", id);
}

std::string ticket(std::int64_t revision, std::uint64_t nonce) {
  const std::int64_t descending = std::numeric_limits<std::int64_t>::max() - revision;
  return session::hex16(static_cast<std::uint64_t>(descending)) + "-" + hex(nonce);
}

std::string StoredLimit::encode() const {
  Fields fields;
  fields.set("total", limit.total.text());
  if (limit.zone) fields.set("zone", limit.zone->text());
  fields.set("fleet", limit.fleet);
  fields.set("failure_budget", limit.failure_budget);
  fields.set("failures", failures);
  if (frozen) fields.set("frozen", reason);
  return fields.encode();
}

std::optional<StoredLimit> StoredLimit::decode(const KeyValue& kv) {
  const std::optional<Fields> fields = Fields::decode(kv.value);
  if (!fields) return std::nullopt;
  StoredLimit stored;
  const std::optional<Share> total = share_of(*fields, "total");
  const std::optional<std::int64_t> fleet = fields->number("fleet");
  const std::optional<std::int64_t> budget = fields->number("failure_budget");
  const std::optional<std::int64_t> failures = fields->number("failures");
  if (!total || !fleet || !budget || !failures) return std::nullopt;
  stored.limit = {.total = *total, .fleet = *fleet, .failure_budget = *budget};
  if (fields->has("zone")) {
    stored.limit.zone = share_of(*fields, "zone");
    if (!stored.limit.zone) return std::nullopt;
  }
  if (!stored.limit.check()) return std::nullopt;
  stored.failures = *failures;
  stored.frozen = fields->has("frozen");
  stored.reason = fields->text("frozen");
  stored.mod_revision = kv.mod_revision;
  return stored;
}

std::string Holder::encode() const {
  Fields fields = Fields::of(info.encode());
  fields.set("weight", weight);
  fields.set("slot", slot);
  if (deadline_ms != 0) fields.set("deadline_ms", deadline_ms);
  if (!timer.empty()) fields.set("timer", timer);
  if (!transient_limit.empty()) fields.set("transient_limit", transient_limit);
  // The field `admissible` says that the waiter has neither a zone nor an id.
  if (admissible && zone.empty() && id.empty()) {
    fields.set("admissible", 1);
  } else if (admissible) {
    fields.set("admit_zone", zone);
    fields.set("admit_id", id);
  }
  if (batch > 1) fields.set("batch", batch);
  if (!pin.machine.empty()) {
    fields.set("pin_machine", pin.machine);
    fields.set("pin_token", pin.token);
    fields.set("pinned_ms", pinned_ms);
  }
  return fields.encode();
}

std::optional<Holder> Holder::decode(const Keys& keys, const KeyValue& kv) {
  if (!kv.key.starts_with(keys.holders)) return std::nullopt;
  const std::string_view rest = std::string_view(kv.key).substr(keys.holders.size());
  const std::size_t slash = rest.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  const Fields fields = Fields::of(kv.value);
  Holder holder;
  holder.key = kv.key;
  holder.create_revision = kv.create_revision;
  holder.zone = decode_part(rest.substr(0, slash));
  std::string_view own = rest.substr(slash + 1);
  holder.broken = own.ends_with(kStandInSuffix);
  if (holder.broken) own.remove_suffix(kStandInSuffix.size());
  holder.id = decode_part(own.substr(0, own.find('+')));
  holder.run = holder.id.empty() ? std::string(own) : holder.id;
  holder.durable = kv.lease == 0;
  holder.weight = weight_of(kv.value);
  holder.slot = slot_of(kv.value);
  holder.deadline_ms = fields.number("deadline_ms").value_or(0);
  holder.info = HolderInfo::decode(kv.value).value_or(HolderInfo());
  holder.pin = {.machine = fields.text("pin_machine"), .token = fields.text("pin_token")};
  holder.pinned_ms = fields.number("pinned_ms").value_or(0);
  holder.timer = fields.text("timer");
  holder.transient_limit = fields.text("transient_limit");
  holder.reserved = !fields.text("admit_id").empty() && kv.mod_revision == kv.create_revision;
  holder.batch = std::max<std::int64_t>(1, fields.bounded_number("batch"));
  return holder;
}

Contender stand_in_of(const Holder& holder, LeaseId session) {
  const Holder share{.weight = holder.weight,
                     .slot = holder.slot,
                     .info = holder.info,
                     .transient_limit = holder.transient_limit};
  Contender stand_in;
  stand_in.key = stand_in_key(holder.key);
  stand_in.value = share.encode();
  stand_in.lease = session;
  return stand_in;
}

std::string encode_latest_pin(std::int64_t pinned_ms) {
  return "pinned_ms=" + std::to_string(pinned_ms) + "\n";
}

// Bounded, so that the next pin's time cannot overflow.
std::int64_t latest_pin_ms(std::string_view value) {
  return std::min(Fields::of(value).number("pinned_ms").value_or(0), std::int64_t{1} << 60);
}

std::int64_t weight_of(std::string_view value) {
  // More than any limit, and so small that the sum of foreign keys' weights cannot overflow.
  constexpr std::int64_t kHeaviest = 2'000'000'000;
  return std::clamp<std::int64_t>(number_after("weight=", value).value_or(1), 1, kHeaviest);
}

std::int64_t slot_of(std::string_view value) {
  return number_after("slot=", value).value_or(0);
}

std::string Run::encode() const {
  Fields fields = Fields::of(info.encode());
  fields.set("state", std::string(state == State::running ? "running" : kFailedState));
  if (!reason.empty()) fields.set("reason", reason);
  if (counted) fields.set("counted", 1);
  return fields.encode();
}

std::optional<Run> Run::decode(const Keys& keys, const KeyValue& kv) {
  if (!kv.key.starts_with(keys.runs)) return std::nullopt;
  const std::optional<Fields> fields = Fields::decode(kv.value);
  if (!fields) return std::nullopt;
  Run run;
  const std::string_view rest = std::string_view(kv.key).substr(keys.runs.size());
  run.id = is_generated_id(rest) ? std::string(rest) : decode_part(rest);
  run.mod_revision = kv.mod_revision;
  run.state = fields->text("state") == kFailedState ? State::failed : State::running;
  run.reason = fields->text("reason");
  run.counted = is_counted(kv.value);
  run.info = HolderInfo::decode(kv.value).value_or(HolderInfo());
  return run;
}

bool Run::is_counted(std::string_view value) {
  return Fields::of(value).has("counted");
}

}  // namespace conclave::semaphore
