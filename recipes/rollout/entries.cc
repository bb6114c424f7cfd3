#include "conclave/rollout/entries.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/rollout/windows.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"

namespace conclave::rollout {

using session::Fields;

namespace {

// A later release raises it if a plan has a rule that this one would not keep.
constexpr std::int64_t kPlanFormat = 1;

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

Fields fields_in(std::string_view value) {
  return Fields::decode(value).value_or(Fields());
}

// Bounded, so that sums of stored numbers cannot overflow.
std::int64_t number_in(const Fields& fields, std::string_view name) {
  return std::clamp<std::int64_t>(fields.number(name).value_or(0), 0, std::int64_t{1} << 48);
}

void set_unless_empty(Fields& fields, const char* name, const std::string& text) {
  if (!text.empty()) fields.set(name, text);
}

Tally tally_in(std::string_view value, std::int64_t round) {
  const Fields fields = fields_in(value);
  if (number_in(fields, "round") != round) return {};
  return {number_in(fields, "begun"), number_in(fields, "first"), fields.has("past_first"),
          lines_in(fields.text("canaries_passed"))};
}

// The plan must have been taken.
void take_entry(Snapshot& snapshot, const Keys& keys, const KeyValue& kv) {
  if (kv.key.starts_with(keys.holders)) {
    snapshot.holders.push_back(
        Holder::decode(Keys::id_in(keys.holders, kv.key), kv.value, kv.mod_revision));
  } else if (kv.key == keys.tally) {
    snapshot.tally = tally_in(kv.value, snapshot.round());
    snapshot.tally_revision = kv.mod_revision;
    snapshot.tally_value = kv.value;
  } else if (kv.key == keys.failures) {
    snapshot.failures = Failures::decode(kv.value, snapshot.round());
    snapshot.failures_revision = kv.mod_revision;
    snapshot.failures_value = kv.value;
  } else if (kv.key == keys.ended) {
    snapshot.ended_ms = number_in(fields_in(kv.value), "ended_ms");
  } else if (snapshot.id.empty()) {
    return;
  } else if (kv.key.starts_with(keys.records)) {
    snapshot.record = Record::decode(kv.value, snapshot.round());
    snapshot.record_revision = kv.mod_revision;
  } else if (kv.key.starts_with(keys.holds)) {
    snapshot.hold = kv.value;
  } else if (kv.key.starts_with(keys.notes)) {
    snapshot.noted_until_ms = Waiter::decode(kv.value).until_ms;
  } else if (kv.key.starts_with(keys.receipts)) {
    snapshot.receipt = true;
  }
}

}  // namespace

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
      gate(root + "g/") {}

std::string Keys::of(const std::string& prefix, std::string_view id) {
  return prefix + session::encode_part(id);
}

std::string Keys::id_in(const std::string& prefix, std::string_view key) {
  return session::decode_part(key.substr(prefix.size()));
}

std::string Keys::receipt(std::string_view id, const std::string& token) const {
  return of(receipts, id) + "+" + token;
}

std::string StoredPlan::encode() const {
  Fields fields;
  fields.set("format", kPlanFormat);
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
  return fields.encode();
}

std::optional<StoredPlan> StoredPlan::decode(std::string_view value) {
  const Fields fields = fields_in(value);
  if (number_in(fields, "format") != kPlanFormat) return std::nullopt;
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
                  .abort_reason = fields.text("aborted")};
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
          .mod_revision = mod_revision};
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
                .took_ms = number_in(fields, "took_ms")};
  const std::string name = fields.text("state");
  for (const State state : {State::due, State::skipped, State::done}) {
    if (name == name_of(state)) record.state = state;
  }
  return record;
}

std::string Waiter::encode() const {
  Fields fields;
  fields.set("id", id);
  set_unless_empty(fields, "zone", zone);
  fields.set("since_ms", since_ms);
  if (until_ms != 0) fields.set("until_ms", until_ms);
  return fields.encode();
}

Waiter Waiter::decode(std::string_view value) {
  const Fields fields = fields_in(value);
  return {fields.text("id"), fields.text("zone"), number_in(fields, "since_ms"),
          number_in(fields, "until_ms")};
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

const Holder* Snapshot::own() const {
  const auto found = std::ranges::find(holders, id, &Holder::id);
  return found == holders.end() ? nullptr : &*found;
}

Txn Snapshot::request(const Keys& keys, const std::string& id, const std::string& token) {
  Txn txn;
  const auto read = [&txn](std::string key, std::string end = "") {
    txn.success.emplace_back(Get{.key = std::move(key), .range_end = std::move(end)});
  };
  if (token.empty()) {
    read(keys.shared, prefix_end(keys.shared));
  } else {
    for (const std::string& key : {keys.plan, keys.tally, keys.failures}) read(key);
    read(Keys::of(keys.holders, id));
    read(keys.receipt(id, token));
  }
  if (id.empty()) return txn;
  read(Keys::of(keys.records, id));
  if (!token.empty()) return txn;
  read(Keys::of(keys.holds, id));
  read(Keys::of(keys.notes, id));
  return txn;
}

Result<Snapshot> Snapshot::read(const Keys& keys, const std::string& id, const TxnResult& answer) {
  std::vector<const KeyValue*> entries;
  for (const OpResult& result : answer.results) {
    const auto* got = std::get_if<GetResult>(&result);
    if (got == nullptr) return Error{Errc::corrupt, "the store's answer does not fit"};
    for (const KeyValue& kv : got->kvs) entries.push_back(&kv);
  }
  Snapshot snapshot{.revision = answer.revision, .id = id};
  for (const KeyValue* kv : entries) {
    if (kv->key != keys.plan) continue;
    snapshot.plan = StoredPlan::decode(kv->value);
    snapshot.plan_revision = kv->mod_revision;
    snapshot.plan_value = kv->value;
    if (!snapshot.plan) {
      return Error{Errc::corrupt, "the plan in " + keys.plan +
                                      " cannot be read: it is of a later release, or it is "
                                      "damaged and has to be deleted by force"};
    }
  }
  for (const KeyValue* kv : entries) take_entry(snapshot, keys, *kv);
  return snapshot;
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
         permit->holder.round == before->holder.round;
}

bool RolloutPermit::is_in_window(std::int64_t time_ms) const {
  const Result<rollout::SavedPermit> permit = rollout::SavedPermit::decode(saved);
  if (!permit) return false;
  const auto windows =
      rollout::Windows::parse(permit->plan.terms.windows, permit->plan.terms.blackouts);
  return windows && windows->at(time_ms).open;
}

}  // namespace conclave
