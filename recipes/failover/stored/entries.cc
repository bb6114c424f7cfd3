#include "conclave/failover/stored/entries.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/session/key_part.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

constexpr std::string_view kCandidateTag = "+elect-";
constexpr std::array<std::string_view, 4> kOutcomeWords{"", "refused", "cancelled", "behind"};
static_assert(kOutcomeWords.size() == static_cast<std::size_t>(RequestOutcome::other));

std::optional<Signal> signal_about(const Snapshot& snapshot, const KeyValue& kv) {
  std::optional<Signal> signal = Signal::decode(kv.value);
  if (signal && snapshot.is_head(signal->key)) return signal;
  return std::nullopt;
}

// Returns the status of the process that owns the queue key `kv`. A leader's key outlives its
// process while failover is paused, so after a restart both the old and the new process may match.
const Entry* entry_for(const Keys& keys, const KeyValue& kv,
                       const std::map<std::string, Entry>& entries) {
  const std::string of_its_lease = keys.entries + hex(static_cast<std::uint64_t>(kv.lease)) + "-";
  const auto named = entries.find(keys.entry_of(kv.key));
  const Entry* found = named != entries.end() ? &named->second : nullptr;
  for (const auto& [key, entry] : entries) {
    if (found != nullptr && found->key.starts_with(of_its_lease)) break;
    if (entry.pause.kept_key != kv.key) continue;
    if (found == nullptr || entry.revision > found->revision || key.starts_with(of_its_lease)) {
      found = &entry;
    }
  }
  return found;
}

void take_request(Snapshot& snapshot, const KeyValue& kv) {
  snapshot.request_revision = kv.mod_revision;
  std::optional<Signal> request = Signal::decode(kv.value);
  if (!request) return;
  if (const Place* invited = snapshot.place_of(request->entry)) request->to = invited->kv.key;
  if (snapshot.is_head(request->key)) snapshot.request = request;
  if (request->outcome() != RequestOutcome::pending) return;
  if (!request->entry.empty() && (snapshot.request || snapshot.acting_leader() == nullptr)) {
    snapshot.invitation = request;
  }
  // The successor is now first, but the `given` key that announces the choice is missing, because
  // the old leader died or the store was full. Take the same information from the request.
  if (!snapshot.given && snapshot.is_head(request->to)) snapshot.given = request->given();
}

template <class SomeSnapshot, class Wanted>
auto find_entry(SomeSnapshot& snapshot, Wanted is_wanted) -> decltype(snapshot.ineligible.data()) {
  for (auto& place : snapshot.queue) {
    if (place.entry && is_wanted(*place.entry)) return &*place.entry;
  }
  const auto found = std::ranges::find_if(snapshot.ineligible, is_wanted);
  return found == snapshot.ineligible.end() ? nullptr : &*found;
}

void describe_notes(session::FieldCodec& codec, ServiceNotes& notes) {
  codec.if_set("warnings", notes.warnings);
  codec.if_set("check_error", notes.check_error);
  codec.if_set("hook_error", notes.hook_error);
  codec.if_set("leader_unreachable", notes.cannot_reach_leader);
  codec.if_set("loading", notes.is_loading);
  codec.if_set("last_resort", notes.is_last_resort);
  codec.if_set("acknowledgers", notes.acknowledgers);
  codec.if_set("counts_acknowledgers", notes.counts_acknowledgers);
  codec.if_set("service_copies", notes.copies);
  codec.if_set("can_set_copies", notes.can_set_copies);
  codec.if_set("facts", notes.facts);
  codec.if_set("position_unit", notes.position_unit);
}

void describe_alone(session::FieldCodec& codec, Entry::Alone& alone) {
  codec.if_set("unreplicated", alone.has_unreplicated_writes);
  codec.if_set("lowered", alone.may_be_lowered);
  codec.if_set_unbounded("alone_for", alone.confirmed_request);
  codec.if_set_unbounded("alone_failed_for", alone.failed_request);
}

}  // namespace

Keys::Keys(std::string_view name)
    : queue(session::queue_prefix(name)),
      root(std::string(roots::kElections) + session::encode_part(name) + "/"),
      entries(root + "c/"),
      signals(root + "s/"),
      ready(signals + "ready"),
      request(signals + "request"),
      given(signals + "given"),
      history(signals + "memory"),
      records(root + "m/"),
      roster(signals + "roster") {}

std::string Keys::entry(LeaseId lease, std::uint32_t id) const {
  return entries + hex(static_cast<std::uint64_t>(lease)) + "-" + hex(id);
}

std::string Keys::drain(const Entry& entry) const {
  return drains + candidate_id(entry.process.label, entry.process.host);
}

std::string Keys::entry_of(std::string_view queue_key) const {
  if (!session::has_our_tag(queue, queue_key)) return {};
  const std::string_view rest = queue_key.substr(queue.size());
  const std::size_t tag = rest.find(kCandidateTag);
  if (tag == std::string_view::npos) return {};
  const auto nonce = leading_integer<std::uint64_t>(rest.substr(tag + kCandidateTag.size()), 16);
  return entries + std::string(rest.substr(0, tag)) + "-" + hex(nonce >> 32);
}

std::optional<std::string> election_of(std::string_view key) {
  const std::size_t last = key.rfind('/');
  if (last == std::string_view::npos || last == 0) return std::nullopt;
  if (key.starts_with(roots::kElections)) {
    const std::string_view rest = key.substr(roots::kElections.size());
    const std::size_t end = rest.find('/');
    if (end == 0 || end == std::string_view::npos) return std::nullopt;
    if (!rest.substr(end).starts_with("/c/") && rest.substr(end) != "/s/memory")
      return std::nullopt;
    return session::decode_part(rest.substr(0, end));
  }
  if (key.find(kCandidateTag, last) == std::string_view::npos) return std::nullopt;
  if (!session::has_our_tag(key.substr(0, last + 1), key)) return std::nullopt;
  return std::string(key.substr(0, last));
}

void Entry::describe(session::FieldCodec& codec) {
  codec.if_set_unbounded("priority", rank);
  codec.if_set("changing", settings.rank_changes);
  codec.if_set("preempts", settings.preempts);
  codec.if_set("yields_to_drain", settings.yields_to_drain);
  codec.if_set("must_follow", settings.must_follow);
  codec.if_set("may_pause", settings.may_pause);
  codec.if_set("never_leads", settings.never_leads);
  codec.if_set("no_service", settings.has_no_service);
  codec.if_set("knows_unreplicated", supports.unreplicated_writes);
  codec.if_set("pacing", supports.pacing);
  codec.if_set("across_terms", supports.promises_across_terms);
  std::string code(code_of(reason));
  codec.if_set("reason", code);
  codec.if_set("hindrance", reason_text);
  reason = stored_reason(code, reason_text);
  describe_notes(codec, notes);
  codec.if_set("candidate", candidate);
  codec.if_set_unbounded("max_lag", max_lag);
  codec.if_set_unbounded("position", position);
  codec.if_set_unbounded("highest", highest_position);
  codec.if_set("history", provenance.history);
  codec.if_set("former_histories", provenance.former_histories);
  codec.if_set("followed_history", followed_history);
  codec.if_set("own_history", provenance.is_own);
  codec.if_set_unbounded("replay_lag", provenance.replay_lag);
  provenance.replay_lag = std::max<std::int64_t>(provenance.replay_lag, 0);
  codec.if_set("unread", reading.is_missing);
  codec.if_set("outdated", reading.is_outdated);
  codec.if_set_unbounded("read_after", reading.after_term);
  bool runs = follow_runs();
  bool fails = follow_fails();
  codec.if_set("follow_runs", runs);
  codec.if_set("follow_fails", fails);
  follower.hook = runs ? (fails ? FollowHook::retrying : FollowHook::running)
                       : (fails ? FollowHook::failed : FollowHook::idle);
  codec.if_set("keeps_up", follower.keeps_up);
  codec.if_set("detached", follower.is_detached);
  codec.if_set("replay_lagged", follower.has_replay_lagged);
  codec.if_set_unbounded("replayed_for", follower.replayed_for_request);
  codec.if_set_unbounded("seen", seen);
  codec.if_set_unbounded("synced", synced);
  codec.if_set_unbounded("failed", failed);
  codec.if_set_unbounded("mark_term", led.term);
  codec.if_set_unbounded("mark", led.position);
  codec.if_set("mark_history", led.history);
  codec.if_set("renumbered", led.is_renumbered);
  led.renumbering.describe(codec);
  codec.if_set_unbounded("final_term", led.final_term);
  codec.if_set("holds", pause.kept_key);
  codec.if_set("has_let_go", pause.is_confirmed);
  codec.if_set("restored", pause.is_restored);
  codec.if_set("failsafe", failsafe.address);
  codec.if_set_unbounded("failsafe_run", failsafe.run);
  codec.if_set("failsafe_ttl_ms", failsafe.ttl_ms);
  codec.if_set_unbounded("released_roster", failsafe.released_roster);
  codec.if_set("carries_term", failsafe.leads_without_key);
  codec.if_set("new", in_first_ttl);
  codec.if_set("awaits_successor", awaits_successor);
  codec.if_set("runs_on", runs_on);
  codec.if_set("fingerprint", fingerprint);
  codec.if_set_unbounded("last_drain", last_drain);
  codec.if_set("waits", wait_text);
  codec.if_set("copies", copies);
  codec.if_set("asynchronous", settings.is_asynchronous);
  codec.if_set("upstreams", upstreams);
  describe_alone(codec, alone);
  codec.if_set("stand_in", is_stand_in);
}

std::string Entry::encode() const {
  return process.encode() + session::encode_record(*this);
}

std::optional<Entry> Entry::decode(std::string_view value) {
  std::optional<session::Fields> fields = session::Fields::decode(value);
  std::optional<HolderInfo> process = HolderInfo::decode(value);
  if (!fields || !process) return std::nullopt;
  return session::decode_record(std::move(*fields), Entry{.process = std::move(*process)});
}

void Entry::set_reason(Reason why, std::string_view other) {
  reason = why;
  reason_text = sentence_of(why, other);
}

bool CandidateName::matches(const Entry& entry) const {
  return entry.process.label == value.substr(0, kLabelBytesMax) &&
         (host.empty() || entry.process.host == host);
}

RequestOutcome Signal::outcome() const {
  return static_cast<RequestOutcome>(std::ranges::find(kOutcomeWords, outcome_word) -
                                     kOutcomeWords.begin());
}

void Signal::set_outcome(RequestOutcome outcome) {
  outcome_word = kOutcomeWords.at(static_cast<std::size_t>(outcome));
}

Signal Signal::given() const {
  // A leader that an operator chose is never preempted. A leader that a rollout chose must be
  // preemptible, or the old leader could not take over again after its upgrade.
  return {.key = to,
          .by_operator = by_operator && for_drain == 0,
          .round = round,
          .entry = entry,
          .force = force,
          .has_caught_up = has_caught_up,
          .despite_drain = despite_drain};
}

void Signal::describe(session::FieldCodec& codec) {
  std::string asker = "operator";
  codec.always("key", key);
  codec.if_set("to", to);
  codec.if_set("by", by_operator, asker);
  codec.if_set("round", round);
  codec.if_set("outcome", outcome_word);
  codec.if_set("since_ms", since_ms);
  codec.if_set("entry", entry);
  codec.if_set("force", force);
  codec.if_set("caught_up", has_caught_up);
  codec.if_set("refusal", refusal);
  codec.if_set("for_drain", for_drain);
  codec.if_set("despite_drain", despite_drain);
}

std::string Signal::encode() const {
  return session::encode_record(*this);
}

std::optional<Signal> Signal::decode(std::string_view value) {
  const std::optional<session::Fields> fields = session::Fields::decode(value);
  return fields ? std::optional(session::decode_record<Signal>(*fields)) : std::nullopt;
}

Snapshot Snapshot::of(const Keys& keys, std::int64_t revision,
                      const std::vector<KeyValue>& queue_kvs,
                      const std::vector<KeyValue>& own_kvs) {
  std::map<std::string, Entry> entries;
  Snapshot snapshot;
  for (const KeyValue& kv : own_kvs) {
    if (!kv.key.starts_with(keys.drains)) continue;
    snapshot.drains[kv.key.substr(keys.drains.size())] = {
        session::Fields::of(kv.value).text("host"), kv.create_revision};
  }
  for (const KeyValue& kv : own_kvs) {
    const bool is_record = kv.key.starts_with(keys.records);
    if (!is_record && !kv.key.starts_with(keys.entries)) continue;
    std::optional<Entry> entry = Entry::decode(kv.value);
    if (!entry || entry->is_stand_in) continue;
    entry->key = kv.key;
    entry->revision = kv.mod_revision;
    entry->is_drained = snapshot.drain_of(*entry) != nullptr;
    entry->lease = kv.lease;
    Entry& slot = is_record ? snapshot.records[entry->candidate] : entries[kv.key];
    slot = std::move(*entry);
  }
  snapshot.records.erase("");
  snapshot.revision = snapshot.readings_revision = revision;
  std::set<std::string> queued;
  for (const KeyValue& kv : queue_kvs) {
    if (!session::is_contender(keys.queue, kv.key, kv.lease)) continue;
    Place& place = snapshot.queue.emplace_back(Place{.kv = kv});
    if (const Entry* entry = entry_for(keys, kv, entries)) {
      place.entry = *entry;
      queued.insert(entry->key);
    }
  }
  for (auto& [key, entry] : entries) {
    if (!queued.contains(key)) snapshot.ineligible.push_back(std::move(entry));
  }
  for (const KeyValue& kv : own_kvs) {
    if (kv.key == keys.ready) snapshot.ready = signal_about(snapshot, kv);
    if (kv.key == keys.given) snapshot.given = signal_about(snapshot, kv);
    // Keys arrive sorted, so `snapshot.given` is already set when take_request() looks at it.
    if (kv.key == keys.request) take_request(snapshot, kv);
    if (kv.key == keys.alone) {
      snapshot.alone = Signal::decode(kv.value);
      snapshot.alone_revision = kv.mod_revision;
    }
    if (kv.key == keys.roster) {
      snapshot.roster = Roster::decode(kv.value);
      snapshot.roster_revision = kv.mod_revision;
    }
    if (kv.key == keys.history) {
      snapshot.history = History::decode(kv.value);
      snapshot.history_revision = kv.mod_revision;
    }
  }
  return snapshot;
}

const Drain* Snapshot::drain_of(const Entry& entry) const {
  if (drains.empty()) return nullptr;
  const auto found = drains.find(candidate_id(entry.process.label, entry.process.host));
  return found == drains.end() ? nullptr : &found->second;
}

bool Snapshot::take_reading(const KeyValue& kv) {
  Entry* entry = find_entry(*this, [&](const Entry& one) { return one.key == kv.key; });
  const std::optional<Entry> newer = Entry::decode(kv.value);
  if (entry == nullptr || !newer) return false;
  const auto take_numbers = [&](Entry& into) {
    into.rank = newer->rank;
    into.position = newer->position;
    into.led.position = newer->led.position;
    into.max_lag = newer->max_lag;
    into.follower.keeps_up = newer->follower.keeps_up;
    into.provenance.replay_lag = newer->provenance.replay_lag;
    into.revision = kv.mod_revision;
  };
  Entry updated = *entry;
  take_numbers(updated);
  if (updated.encode() != kv.value) return false;
  // The same transaction also wrote a copy of the status without a lease. Update that copy too.
  if (!entry->candidate.empty()) {
    const auto record = records.find(entry->candidate);
    if (record == records.end() || record->second.revision != entry->revision) return false;
    take_numbers(record->second);
  }
  *entry = std::move(updated);
  readings_revision = kv.mod_revision;
  return true;
}

std::vector<const Entry*> Snapshot::running() const {
  std::vector<const Entry*> all;
  for (const Place& place : queue) {
    if (place.entry) all.push_back(&*place.entry);
  }
  for (const Entry& entry : ineligible) all.push_back(&entry);
  return all;
}

const Place* Snapshot::find(std::string_view key) const {
  const auto found =
      std::ranges::find_if(queue, [key](const Place& place) { return place.kv.key == key; });
  return found == queue.end() ? nullptr : &*found;
}

const Place* Snapshot::place_of(std::string_view entry_key) const {
  const auto found = std::ranges::find_if(
      queue, [&](const Place& place) { return place.entry && place.entry->key == entry_key; });
  return found == queue.end() ? nullptr : &*found;
}

const Entry* Snapshot::entry_at(std::string_view entry_key) const {
  return find_entry(*this, [&](const Entry& entry) { return entry.key == entry_key; });
}

const Signal* Snapshot::pending_request() const {
  return request && request->outcome() == RequestOutcome::pending ? &*request : nullptr;
}

const Place* Snapshot::acting_leader() const {
  if (queue.empty() || is_lock(queue.front())) return nullptr;
  // After --break, a Conclave leader's key may outlast its status. Do not take it for etcdctl's.
  const bool is_foreign = !queue.front().entry && !session::is_broken_leader(queue.front().kv);
  return ready || is_foreign ? &queue.front() : nullptr;
}

const Entry* Snapshot::entry_of(std::string_view candidate) const {
  return find_entry(*this, [&](const Entry& entry) { return entry.candidate == candidate; });
}

const Entry* Snapshot::holder_of(std::string_view queue_key) const {
  if (const Place* place = find(queue_key)) return place->entry ? &*place->entry : nullptr;
  return find_entry(*this, [&](const Entry& entry) { return entry.pause.kept_key == queue_key; });
}

const Signal* Snapshot::invitation_for(std::string_view entry_key) const {
  if (entry_key.empty()) return nullptr;
  if (given && given->entry == entry_key) return &*given;
  return invitation && invitation->entry == entry_key ? &*invitation : nullptr;
}

CandidateName Snapshot::resolve(const std::string& name) const {
  std::vector<const Entry*> known = running();
  for (const auto& [candidate, record] : records) known.push_back(&record);
  std::set<std::pair<std::string, std::string>> meant;
  for (const Entry* entry : known) {
    const HolderInfo& process = entry->process;
    if (process.label == name) return {name};
    if (process.host == name || process.label + "@" + process.host == name) {
      meant.emplace(process.label, process.host);
    }
  }
  const auto has_value = [&](const Place& place) { return place.kv.value == name; };
  if (meant.size() != 1 || std::ranges::any_of(queue, has_value)) return {name};
  return {meant.begin()->first, meant.begin()->second};
}

History Snapshot::observe(History known, std::int64_t now_ms) const {
  const TermId head = queue.empty() ? 0 : queue.front().term();
  const Place* leader = acting_leader();
  if (leader != nullptr && known.find(head) == nullptr) {
    Term& term = known.terms.emplace_back();
    term.id = head;
    term.leader = leader->kv.value.substr(0, kLabelBytesMax);
    term.began_ms = ready && ready->since_ms != 0 ? ready->since_ms : now_ms;
    if (leader->entry) term.host = leader->entry->process.host;
    if (leader->entry) term.candidate = leader->entry->candidate;
  }
  // If the store lost the leader's key while failover was paused, that leader is still promoted and
  // will recreate the key. So its term counts as the latest, even if others have led meanwhile.
  if (const Term* paused = known.awaited_term(); paused != nullptr && queue.empty()) {
    known.make_latest(*paused);
  }
  const Term* awaited = known.awaited_term();
  for (Term& term : known.terms) {
    // Only the newest term can be running, even if a restore brings back an older leader's key.
    const bool runs = &term == awaited || (term.id == head && &term == &known.terms.back());
    if (runs && term.has_ended()) {
      term.ended_ms = 0;
      term.reason.clear();
      term.demoted = false;
    } else if (!runs && !term.has_ended()) {
      term.ended_ms = std::max<std::int64_t>(now_ms, 1);
      if (term.why_ended() == TermEnd::none)
        term.set_why_ended(term.candidate.empty() ? TermEnd::unrecorded : TermEnd::lost);
    }
    if (runs && leader != nullptr && term.id == head) {
      term.promoted = true;
      term.fence = {leader->kv.create_revision};
      const std::optional<Entry>& entry = leader->entry;
      if (term.candidate.empty() && entry && entry->settings.rank_changes && entry->rank) {
        term.position = entry->rank;
      }
    }
    const auto record = records.find(term.candidate);
    if (record == records.end() || record->second.led.term != term.id) continue;
    const Entry& own = record->second;
    term.new_history = own.led.history;
    term.renumbering = own.led.renumbering;
    const bool may_fall = (runs && !own.max_lag) || own.led.is_renumbered;
    term.position = may_fall ? own.led.position : std::max(term.position, own.led.position);
  }
  return known;
}

}  // namespace conclave::election
