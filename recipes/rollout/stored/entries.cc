#include "conclave/rollout/stored/entries.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/rollout/plan/windows.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"

namespace conclave::rollout {

using session::decode_record;
using session::encode_record;
using session::FieldCodec;
using session::Fields;

namespace {

// The format number stored with a plan. Format 2 adds keep_up, recheck and the list of hosts. Older
// releases refuse format 2, so a plan that uses none of these settings is stored as format 1.
constexpr std::int64_t kFirstPlanFormat = 1;
constexpr std::int64_t kPlanFormat = 2;
// The host list is written in one transaction, in which etcd allows 128 operations by default.
constexpr std::uint32_t kListParts = 64;

Fields of_round(std::int64_t round) {
  Fields fields;
  fields.set("round", round);
  return fields;
}

}  // namespace

Keys::Keys(std::string_view rollout, std::string_view client_namespace)
    : name(rollout),
      key_namespace(client_namespace),
      root(std::string(roots::kRollouts) + session::encode_part(rollout) + "/") {}

std::string Keys::of(const std::string& prefix, std::string_view id) {
  return prefix + session::encode_part(id);
}

std::string Keys::id_in(const std::string& prefix, std::string_view key) {
  return session::decode_part(key.substr(prefix.size()));
}

std::string Keys::receipt(std::string_view id, const std::string& token) const {
  return of(receipts, id) + "+" + token;
}

std::string Keys::zone_queue(std::string_view zone) const {
  return zone.empty() ? "" : of(zones, zone) + "/";
}

std::vector<std::pair<std::string, std::string>> Keys::host_ranges() const {
  return {{root + "e", shared + "p"}, {shared + "q", root + "x"}, {zones, prefix_end(zones)}};
}

// Lists the fields that are stored unchanged. encode() and decode() convert the other fields.
void StoredPlan::describe(FieldCodec& codec) {
  codec.always("round", round);
  codec.always("version", terms.version);
  codec.always("fleet", terms.fleet);
  codec.always("soak_ms", terms.soak);
  codec.always("failure_budget", terms.failure_budget);
  codec.always("deadline_ms", terms.deadline);
  codec.if_set("canaries", terms.canaries);
  codec.if_set("windows", terms.windows);
  codec.if_set("blackouts", terms.blackouts);
  codec.if_set("release_overdue", terms.release_overdue);
  codec.if_set("recheck", terms.recheck);
  codec.if_set("ignore_groups", terms.ignore_groups);
  codec.if_set("paused", paused, pause_reason);
  codec.if_set("aborted", aborted, abort_reason);
  codec.if_set("has_list", has_list);
  codec.if_set("inherited", inherited);
  codec.if_set("local_zone", local_zone);
  codec.if_set("resumed_ms", resumed_ms);
}

std::string StoredPlan::encode() const {
  Fields fields;
  const bool is_plain = terms.keep_up.empty() && !terms.recheck && !has_list;
  fields.set("format", is_plain ? kFirstPlanFormat : kPlanFormat);
  fields.set("limit", terms.limit.text());
  if (terms.zone_limit) fields.set("zone_limit", terms.zone_limit->text());
  std::vector<std::string> lines(terms.waves.size());
  std::ranges::transform(terms.waves, lines.begin(), &Share::text);
  fields.set_lines("waves", lines);
  lines.clear();
  for (const auto& [service, instances] : terms.keep_up) {
    lines.push_back(std::to_string(instances).append(" ").append(service));
  }
  fields.set_lines("keep_up", lines);
  if (cluster) fields.set("cluster", hex(*cluster));
  return encode_record(*this, std::move(fields));
}

std::optional<StoredPlan> StoredPlan::decode(std::string_view value) {
  const Fields fields = Fields::of(value);
  const std::int64_t format = fields.bounded_number("format");
  if (format < kFirstPlanFormat || format > kPlanFormat) return std::nullopt;
  bool readable = true;
  const auto share = [&readable](std::string_view text) {
    const Result<Share> parsed = Share::parse("", text);
    readable =
        readable && parsed && parsed->value > 0 && (!parsed->percent || parsed->value <= 100);
    return parsed ? *parsed : Share{};
  };
  auto plan = decode_record<StoredPlan>(fields);
  if (const std::string text = fields.text("cluster"); !text.empty()) {
    plan.cluster = leading_integer<std::uint64_t>(text, 16);
  }
  RolloutPlan& terms = plan.terms;
  terms.limit = share(fields.text("limit"));
  if (fields.has("zone_limit")) terms.zone_limit = share(fields.text("zone_limit"));
  for (const std::string& wave : fields.lines("waves")) terms.waves.push_back(share(wave));
  for (const std::string& line : fields.lines("keep_up")) {
    const std::size_t blank = line.find(' ');
    if (blank == std::string::npos) return std::nullopt;
    terms.keep_up.push_back({line.substr(blank + 1), share(line.substr(0, blank)).value});
  }
  if (!readable || plan.round == 0) return std::nullopt;
  return plan;
}

std::string list_part_of(const std::string& prefix, std::string_view id) {
  return prefix + std::to_string(crc32c(id) % kListParts);
}

std::map<std::string, std::string> list_parts(const std::string& prefix,
                                              const std::vector<RolloutPlan::Host>& hosts) {
  std::map<std::string, std::string> parts;
  if (hosts.empty()) return parts;
  for (std::uint32_t part = 0; part < kListParts; ++part) parts[prefix + std::to_string(part)];
  for (const auto& [id, zone] : hosts) {
    parts[list_part_of(prefix, id)].append(id).append("\t").append(zone).append("\n");
  }
  return parts;
}

std::optional<std::string> listed_zone(std::string_view parts, std::string_view id) {
  while (!parts.empty()) {
    const std::string_view line = take_until(parts, '\n');
    if (line.starts_with(id) && line.find('\t') == id.size()) {
      return std::string(line.substr(id.size() + 1));
    }
  }
  return std::nullopt;
}

std::vector<RolloutPlan::Host> listed_hosts(std::string_view parts) {
  std::vector<RolloutPlan::Host> hosts;
  while (!parts.empty()) {
    const std::string_view line = take_until(parts, '\n');
    const std::size_t tab = line.find('\t');
    if (tab == std::string_view::npos) continue;
    hosts.push_back({std::string(line.substr(0, tab)), std::string(line.substr(tab + 1))});
  }
  std::ranges::sort(hosts, {}, &RolloutPlan::Host::id);
  return hosts;
}

void Tally::describe(FieldCodec& codec) {
  codec.always("begun", begun);
  codec.always("first", first);
  codec.if_set("past_first", past_first);
  codec.if_set("canaries_passed", canaries_passed);
}

std::string Tally::encode(std::int64_t round) const {
  return encode_record(*this, of_round(round));
}

Tally Tally::decode(std::string_view value, std::int64_t round) {
  const Fields fields = Fields::of(value);
  return fields.bounded_number("round") == round ? decode_record<Tally>(fields) : Tally();
}

void Failures::describe(FieldCodec& codec) {
  codec.always("count", count);
  codec.if_set("stop", stop);
  codec.if_set("forgiven", forgiven);
}

std::string Failures::encode(std::int64_t round) const {
  return encode_record(*this, of_round(round));
}

Failures Failures::decode(std::string_view value, std::int64_t round) {
  const Fields fields = Fields::of(value);
  if (!fields.has("round")) return {.stop = "the count of failures cannot be read"};
  return fields.bounded_number("round") == round ? decode_record<Failures>(fields) : Failures();
}

bool Holder::is_late(std::int64_t now_ms) const {
  if (!timer.empty()) return overdue || !timer_running;
  return deadline_ms != 0 && deadline_ms <= now_ms;
}

void Holder::describe(FieldCodec& codec) {
  codec.always("token", token);
  codec.always("round", round);
  codec.always("attempt", attempt);
  codec.always("since_ms", since_ms);
  codec.if_set("zone", zone);
  codec.if_set("version", version);
  codec.if_set("machine", machine);
  codec.if_set("failure", failure);
  codec.if_set("deadline_ms", deadline_ms);
  codec.if_set("fresh", fresh);
  codec.if_set("first_wave", first_wave);
  codec.if_set("overdue", overdue);
  codec.if_set("approval", approval);
  codec.if_set("serial", serial);
  codec.if_set("drain_host", drain_host);
  codec.if_set("drain_aliases", drain_aliases);
  codec.if_set("drain_names", drain_names);
  codec.if_set("fingerprint", fingerprint);
  codec.if_set("address", address);
  codec.if_set("groups", groups);
  codec.if_set("services", services);
  codec.if_set("reboot_mode", reboot_mode);
  codec.if_set("timer", timer);
  codec.if_set("timer_ms", timer_ms);
  codec.if_set("former_machines", former_hosts);
  codec.if_set("skip_reason", skip_reason);
  codec.if_set("stopping", stopping);
  codec.if_set("notes_repair", notes_repair);
  codec.if_set("output", output);
}

std::string Holder::encode() const {
  return encode_record(*this);
}

Holder Holder::decode(std::string id, std::string_view value, std::int64_t mod_revision) {
  return decode_record(Fields::of(value),
                       Holder{.id = std::move(id), .mod_revision = mod_revision});
}

void Record::describe(FieldCodec& codec) {
  codec.always("attempts", attempts);
  codec.always("ended_ms", ended_ms);
  codec.always("took_ms", took_ms);
  codec.if_set("begun", begun);
  codec.if_set("zone", zone);
  codec.if_set("machine", machine);
  codec.if_set("reason", reason);
  codec.if_set("address", address);
  codec.if_set("former_machines", former_hosts);
  codec.if_set("output", output);
}

std::string Record::encode(std::int64_t round) const {
  Fields fields = of_round(round);
  fields.set("state", std::string(name_of(state)));
  return encode_record(*this, std::move(fields));
}

Record Record::decode(std::string_view value, std::int64_t round) {
  using State = RolloutHost::State;
  const Fields fields = Fields::of(value);
  if (!fields.has("round")) return {.state = State::failed, .reason = "its record cannot be read"};
  if (fields.bounded_number("round") != round) return {};
  Record record = decode_record(fields, Record{.state = State::failed});
  for (const State state : {State::due, State::skipped, State::done}) {
    if (fields.text("state") == name_of(state)) record.state = state;
  }
  return record;
}

void Waiter::describe(FieldCodec& codec) {
  codec.always("id", id);
  codec.always("since_ms", since_ms);
  codec.if_set("zone", zone);
  codec.if_set("until_ms", until_ms);
  codec.if_set("drain_host", drain_host);
  codec.if_set("drain_aliases", drain_aliases);
  codec.if_set("drain_names", drain_names);
  codec.if_set("fingerprint", fingerprint);
}

void Warning::describe(FieldCodec& codec) {
  codec.always("round", round);
  codec.always("text", text);
  codec.always("since_ms", since_ms);
}

std::string encode_news(RolloutEvent event) {
  Fields fields;
  FieldCodec codec(fields, FieldCodec::Direction::write);
  codec.always("kind", event.kind);
  codec.if_set("host", event.host);
  codec.if_set("version", event.version);
  codec.if_set("reason", event.reason);
  return fields.encode();
}

RolloutEvent decode_news(std::string_view value) {
  const Fields fields = Fields::of(value);
  return {fields.text("kind"), fields.text("host"), fields.text("version"), fields.text("reason")};
}

RolloutPermit SavedPermit::permit(bool resumed) const {
  Fields fields;
  fields.set("id", holder.id);
  fields.set("holder", holder.encode());
  fields.set("plan", plan.encode());
  return {holder.id, holder.version, holder.deadline_ms, resumed, fields.encode()};
}

Result<SavedPermit> SavedPermit::decode(std::string_view saved) {
  const Fields fields = Fields::of(saved);
  Holder holder = Holder::decode(fields.text("id"), fields.text("holder"), 0);
  std::optional<StoredPlan> plan = StoredPlan::decode(fields.text("plan"));
  if (!plan || holder.id.empty() || holder.token.empty()) {
    return Error{Errc::corrupt, "this is no saved permit of a rollout"};
  }
  return SavedPermit{std::move(holder), *std::move(plan)};
}

Error no_such_rollout(const Keys& keys) {
  return {Errc::not_found, "there is no rollout " + keys.name + "; plan it with " +
                               advised_command("rollout start", {keys.name},
                                               {{"--version", "VERSION"}}, keys.key_namespace)};
}

}  // namespace conclave::rollout

namespace conclave {

Result<RolloutPermit> RolloutPermit::restore(const std::string& saved) {
  const Result<rollout::SavedPermit> permit = rollout::SavedPermit::decode(saved);
  if (!permit) return permit.error();
  return permit->permit(true);
}

bool RolloutPermit::repeats(const RolloutPermit& earlier) const {
  const Result<rollout::SavedPermit> permit = rollout::SavedPermit::decode(saved);
  const Result<rollout::SavedPermit> before = rollout::SavedPermit::decode(earlier.saved);
  return permit && before && !version.empty() && version == earlier.version &&
         permit->holder.round == before->holder.round &&
         permit->holder.attempt <= before->holder.attempt;
}

bool RolloutPermit::is_in_window(std::int64_t time_ms) const {
  const Result<rollout::SavedPermit> permit = rollout::SavedPermit::decode(saved);
  if (!permit) return false;
  const auto windows =
      rollout::Windows::parse(permit->plan.terms.windows, permit->plan.terms.blackouts);
  return windows && windows->at(time_ms).open;
}

}  // namespace conclave
