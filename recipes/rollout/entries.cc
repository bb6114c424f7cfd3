#include "conclave/rollout/entries.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/rollout/planted_bugs.h"
#include "conclave/rollout/windows.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"

namespace conclave::rollout {

using session::Fields;

namespace {

// A host refuses a plan whose format it does not know. So a plan has the lowest format whose
// readers keep all of its rules: 2 adds keep_up, recheck and the list of hosts.
constexpr std::int64_t kFirstPlanFormat = 1;
constexpr std::int64_t kPlanFormat = 2;

std::string as_lines(const std::vector<std::string>& items) {
  std::string text;
  for (const std::string& item : items) text.append(item).append("\n");
  return text;
}

std::vector<std::string> lines_in(std::string_view text) {
  std::vector<std::string> items;
  for (std::size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    items.emplace_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  return items;
}

// Whether this is the checksum of an /etc/machine-id that is absent, empty or not yet filled in.
bool is_blank_machine_id(std::string_view checksum) {
  std::uint32_t crc = 0;
  std::from_chars(checksum.data(), checksum.data() + checksum.size(), crc, 16);
  return crc == crc32c("") || crc == crc32c("\n") || crc == crc32c("uninitialized\n");
}

// The command calls a machine HOST-CRC-NUMBER. CRC is the checksum of /etc/machine-id, and stands
// for the installation, because it outlasts a new host name and a new state directory. Without a
// machine id, the state directory's NUMBER has to do. Any other text is returned whole.
std::string_view installation_of(std::string_view machine) {
  constexpr std::size_t kShortestIdentity = 16;
  const std::size_t last = machine.rfind('-');
  if (last == std::string_view::npos || last == 0) return machine;
  const std::size_t before = machine.rfind('-', last - 1);
  if (before == std::string_view::npos) return machine;
  const std::string_view identity = machine.substr(before);
  const bool is_hexadecimal =
      identity.find_first_not_of("-0123456789abcdef") == std::string_view::npos;
  // UUIDs of one computer may differ only in their first parts.
  const bool is_uuid = last - before == 5 && machine.size() - last == 13;
  if (!is_hexadecimal || identity.size() < kShortestIdentity || is_uuid) return machine;
  const std::string_view checksum = machine.substr(before + 1, last - before - 1);
  return is_blank_machine_id(checksum) ? identity : checksum;
}

void set_unless_empty(Fields& fields, const char* name, const std::string& text) {
  if (!text.empty()) fields.set(name, text);
}

}  // namespace

Fields fields_in(std::string_view value) {
  return Fields::decode(value).value_or(Fields());
}

std::int64_t number_in(const Fields& fields, std::string_view name) {
  return std::clamp<std::int64_t>(fields.number(name).value_or(0), 0, std::int64_t{1} << 48);
}

Keys::Keys(std::string_view rollout)
    : name(rollout),
      root(std::string(kAllRollouts) + session::encode_part(rollout) + "/"),
      shared(root + "s/"),
      plan(shared + "plan"),
      tally(shared + "tally"),
      failures(shared + "failures"),
      ended(shared + "ended"),
      news(shared + "news"),
      holders(shared + "h/"),
      receipts(root + "e/"),
      records(root + "r/"),
      holds(root + "x/"),
      notes(root + "n/"),
      zones(root + "z/"),
      gate(root + "g/"),
      restored(shared + "restored"),
      timers(shared + "t/"),
      deadline_timers(timers + "h/"),
      soak_timer(timers + "soak"),
      rechecks(root + "k/"),
      marks(root + "m/"),
      list(root + "y/"),
      deleted(root + "deleted") {}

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

std::string StoredPlan::encode() const {
  Fields fields;
  const bool is_plain = terms.keep_up.empty() && !terms.recheck && !has_list;
  fields.set("format", is_plain ? kFirstPlanFormat : kPlanFormat);
  fields.set("round", round);
  fields.set("version", terms.version);
  fields.set("fleet", terms.fleet);
  fields.set("limit", terms.limit.text());
  if (terms.zone_limit) fields.set("zone_limit", terms.zone_limit->text());
  std::string waves;
  for (const Share& wave : terms.waves) waves.append(wave.text()).append("\n");
  set_unless_empty(fields, "waves", waves);
  set_unless_empty(fields, "canaries", as_lines(terms.canaries));
  set_unless_empty(fields, "windows", as_lines(terms.windows));
  set_unless_empty(fields, "blackouts", as_lines(terms.blackouts));
  fields.set("soak_ms", terms.soak.count());
  fields.set("failure_budget", terms.failure_budget);
  fields.set("deadline_ms", terms.deadline.count());
  if (terms.release_overdue) fields.set("release_overdue", 1);
  if (paused) fields.set("paused", pause_reason);
  if (aborted) fields.set("aborted", abort_reason);
  std::string kept;
  for (const auto& [service, instances] : terms.keep_up) {
    kept.append(std::to_string(instances)).append(" ").append(service).append("\n");
  }
  set_unless_empty(fields, "keep_up", kept);
  if (terms.recheck) fields.set("recheck", 1);
  if (has_list) fields.set("has_list", 1);
  if (inherited) fields.set("inherited", 1);
  set_unless_empty(fields, "local_zone", local_zone);
  if (cluster) fields.set("cluster", hex(*cluster));
  if (resumed_ms != 0) fields.set("resumed_ms", resumed_ms);
  return fields.encode();
}

std::optional<StoredPlan> StoredPlan::decode(std::string_view value) {
  const Fields fields = fields_in(value);
  const std::int64_t format = number_in(fields, "format");
  if (format < kFirstPlanFormat || format > kPlanFormat) return std::nullopt;
  bool readable = true;
  const auto share = [&readable](std::string_view text) {
    const Result<Share> parsed = Share::parse("", text);
    readable =
        readable && parsed && parsed->value > 0 && (!parsed->percent || parsed->value <= 100);
    return parsed ? *parsed : Share{};
  };
  StoredPlan plan{.round = number_in(fields, "round"),
                  .paused = fields.has("paused"),
                  .pause_reason = fields.text("paused"),
                  .aborted = fields.has("aborted"),
                  .abort_reason = fields.text("aborted"),
                  .has_list = fields.has("has_list"),
                  .inherited = fields.has("inherited"),
                  .local_zone = fields.text("local_zone"),
                  .resumed_ms = number_in(fields, "resumed_ms")};
  if (const std::string text = fields.text("cluster"); !text.empty()) {
    std::from_chars(text.data(), text.data() + text.size(), plan.cluster.emplace(), 16);
  }
  RolloutPlan& terms = plan.terms;
  terms.version = fields.text("version");
  terms.fleet = number_in(fields, "fleet");
  terms.limit = share(fields.text("limit"));
  if (fields.has("zone_limit")) terms.zone_limit = share(fields.text("zone_limit"));
  for (const std::string& wave : lines_in(fields.text("waves"))) terms.waves.push_back(share(wave));
  terms.canaries = lines_in(fields.text("canaries"));
  terms.windows = lines_in(fields.text("windows"));
  terms.blackouts = lines_in(fields.text("blackouts"));
  terms.soak = std::chrono::milliseconds(number_in(fields, "soak_ms"));
  terms.failure_budget = number_in(fields, "failure_budget");
  terms.deadline = std::chrono::milliseconds(number_in(fields, "deadline_ms"));
  terms.release_overdue = fields.has("release_overdue");
  terms.recheck = fields.has("recheck");
  for (const std::string& line : lines_in(fields.text("keep_up"))) {
    const std::size_t blank = line.find(' ');
    if (blank == std::string::npos) return std::nullopt;
    terms.keep_up.push_back({line.substr(blank + 1), share(line.substr(0, blank)).value});
  }
  if (!readable || plan.round == 0) return std::nullopt;
  return plan;
}

std::string Tally::encode(std::int64_t round) const {
  Fields fields;
  fields.set("round", round);
  fields.set("begun", begun);
  fields.set("first", first);
  if (past_first) fields.set("past_first", 1);
  set_unless_empty(fields, "canaries_passed", as_lines(canaries_passed));
  return fields.encode();
}

Tally Tally::decode(std::string_view value, std::int64_t round) {
  const Fields fields = fields_in(value);
  if (number_in(fields, "round") != round) return {};
  return {number_in(fields, "begun"), number_in(fields, "first"), fields.has("past_first"),
          lines_in(fields.text("canaries_passed"))};
}

std::string Failures::encode(std::int64_t round) const {
  Fields fields;
  fields.set("round", round);
  fields.set("count", count);
  set_unless_empty(fields, "stop", stop);
  return fields.encode();
}

Failures Failures::decode(std::string_view value, std::int64_t round) {
  const Fields fields = fields_in(value);
  if (!fields.has("round")) return {.stop = "the count of failures cannot be read"};
  if (number_in(fields, "round") != round) return {};
  return {number_in(fields, "count"), fields.text("stop")};
}

bool Holder::is_late(std::int64_t now_ms) const {
  if (!timer.empty() && !CONCLAVE_PLANTED(deadline_by_wall_clock)) return overdue || !timer_running;
  return deadline_ms != 0 && deadline_ms <= now_ms;
}

std::string Holder::encode() const {
  Fields fields;
  set_unless_empty(fields, "zone", zone);
  set_unless_empty(fields, "version", version);
  set_unless_empty(fields, "machine", machine);
  set_unless_empty(fields, "failure", failure);
  fields.set("token", token);
  fields.set("round", round);
  fields.set("attempt", attempt);
  fields.set("since_ms", since_ms);
  if (deadline_ms != 0) fields.set("deadline_ms", deadline_ms);
  if (fresh) fields.set("fresh", 1);
  if (first_wave) fields.set("first_wave", 1);
  if (overdue) fields.set("overdue", 1);
  if (approval != 0) fields.set("approval", approval);
  if (serial != 0) fields.set("serial", serial);
  set_unless_empty(fields, "drain_host", drain_host);
  set_unless_empty(fields, "address", address);
  set_unless_empty(fields, "timer", timer);
  if (timer_ms != 0) fields.set("timer_ms", timer_ms);
  return fields.encode();
}

Holder Holder::decode(std::string id, std::string_view value, std::int64_t mod_revision) {
  const Fields fields = fields_in(value);
  return {.id = std::move(id),
          .zone = fields.text("zone"),
          .version = fields.text("version"),
          .machine = fields.text("machine"),
          .token = fields.text("token"),
          .round = number_in(fields, "round"),
          .attempt = number_in(fields, "attempt"),
          .since_ms = number_in(fields, "since_ms"),
          .deadline_ms = number_in(fields, "deadline_ms"),
          .fresh = fields.has("fresh"),
          .first_wave = fields.has("first_wave"),
          .overdue = fields.has("overdue"),
          .failure = fields.text("failure"),
          .mod_revision = mod_revision,
          .approval = number_in(fields, "approval"),
          .serial = number_in(fields, "serial"),
          .drain_host = fields.text("drain_host"),
          .address = fields.text("address"),
          .timer = fields.text("timer"),
          .timer_ms = number_in(fields, "timer_ms")};
}

std::string Record::encode(std::int64_t round) const {
  Fields fields;
  fields.set("round", round);
  fields.set("state", std::string(name_of(state)));
  if (begun) fields.set("begun", 1);
  fields.set("attempts", attempts);
  set_unless_empty(fields, "zone", zone);
  set_unless_empty(fields, "machine", machine);
  set_unless_empty(fields, "reason", reason);
  fields.set("ended_ms", ended_ms);
  fields.set("took_ms", took_ms);
  set_unless_empty(fields, "address", address);
  set_unless_empty(fields, "former_machines", as_lines(former_machines));
  return fields.encode();
}

Record Record::decode(std::string_view value, std::int64_t round) {
  using State = RolloutHost::State;
  const Fields fields = fields_in(value);
  if (!fields.has("round")) return {.state = State::failed, .reason = "its record cannot be read"};
  if (number_in(fields, "round") != round) return {};
  Record record{.state = State::failed,
                .begun = fields.has("begun"),
                .attempts = number_in(fields, "attempts"),
                .zone = fields.text("zone"),
                .machine = fields.text("machine"),
                .reason = fields.text("reason"),
                .ended_ms = number_in(fields, "ended_ms"),
                .took_ms = number_in(fields, "took_ms"),
                .address = fields.text("address"),
                .former_machines = lines_in(fields.text("former_machines"))};
  const std::string name = fields.text("state");
  for (const State state : {State::due, State::skipped, State::done}) {
    if (name == name_of(state)) record.state = state;
  }
  return record;
}

bool is_same_machine(std::string_view one, std::string_view other) {
  return installation_of(one) == installation_of(other);
}

std::string Waiter::encode() const {
  Fields fields;
  fields.set("id", id);
  set_unless_empty(fields, "zone", zone);
  fields.set("since_ms", since_ms);
  if (until_ms != 0) fields.set("until_ms", until_ms);
  set_unless_empty(fields, "drain_host", drain_host);
  return fields.encode();
}

Waiter Waiter::decode(std::string_view value) {
  const Fields fields = fields_in(value);
  return {fields.text("id"), fields.text("zone"), number_in(fields, "since_ms"),
          number_in(fields, "until_ms"), fields.text("drain_host")};
}

std::string encode_news(const RolloutEvent& event) {
  Fields fields;
  fields.set("kind", event.kind);
  set_unless_empty(fields, "host", event.host);
  set_unless_empty(fields, "version", event.version);
  set_unless_empty(fields, "reason", event.reason);
  return fields.encode();
}

RolloutEvent decode_news(std::string_view value) {
  const Fields fields = fields_in(value);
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
  const Fields fields = fields_in(saved);
  Holder holder = Holder::decode(fields.text("id"), fields.text("holder"), 0);
  std::optional<StoredPlan> plan = StoredPlan::decode(fields.text("plan"));
  if (!plan || holder.id.empty() || holder.token.empty()) {
    return Error{Errc::corrupt, "this is no saved permit of a rollout"};
  }
  return SavedPermit{std::move(holder), *std::move(plan)};
}

Error no_such_rollout(const Keys& keys) {
  return {Errc::not_found, "there is no rollout " + keys.name};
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
