#include "conclave/mirror/copier.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/machine/actions.h"

namespace conclave::mirror {
namespace {

constexpr Duration kProbeInterval = std::chrono::seconds(1);
constexpr Duration kCountInterval = std::chrono::seconds(5);
constexpr Duration kProgressInterval = std::chrono::seconds(5);
// The number of bytes that fit into one request with etcd's default limit.
constexpr std::size_t kRequestBytes = 1'500'000;
// When this many bytes of events are buffered, the watch pauses until they are copied.
constexpr std::size_t kBacklogBytes = 32'000'000;
constexpr std::size_t kOverheadBytes = 100;  // of a change or an event, besides key and value
// The size limit of MirrorState::pending: twice etcd's default limit of puts in one revision.
constexpr std::size_t kPendingMax = 256;
// Witnesses are keys recorded to detect a restore while the mirror is stopped. The state is written
// with each change, so it holds few. It holds more with --once, where the mirror is usually
// stopped.
constexpr std::size_t kWitnessesOfOnce = 64;
constexpr std::size_t kWitnesses = 4;
// How many keys that the source lost are recorded by name. Beyond these limits, deletions that a
// compaction has hidden are not copied.
constexpr std::size_t kKeptMaxOfOnce = 4096;
constexpr std::size_t kKeptMax = 64;

Error mismatch_error(const std::string& why) {
  return {Errc::mismatch, why};
}

// Truncates and escapes a key, so that it fits on one line of the log.
std::string key_text(const std::string& key) {
  constexpr std::size_t kLengthMax = 80;
  return printable(key.size() > kLengthMax ? key.substr(0, kLengthMax) + "…" : key);
}

}  // namespace

void Differences::report(Process& process, const std::string& prefix) {
  constexpr std::size_t kNamesMax = 5;
  const std::vector<std::string> news = std::exchange(to_report, {});
  for (std::size_t i = 0; i < std::min(news.size(), kNamesMax); ++i) {
    process.warn(key_text(prefix + news[i]) + " is " + reason);
  }
  if (news.size() > kNamesMax) {
    process.warn(formatted("and so are {} more keys", news.size() - kNamesMax));
  }
}

Copier::Copier(Cluster& source, MirrorTarget& target, Options options)
    : source_(source),
      process_(source.process()),
      target_(target),
      options_(std::move(options)),
      changes_max_(target.changes_max()),
      bytes_max_(kRequestBytes) {
  source.while_waiting = [&target] { target.renew_leases(); };
}

Result<void> Copier::run() {
  for (std::string reported;;) {
    const std::int64_t revision_before = state_.point.revision;
    Result<void> done = compare();
    if (done && options_.once) break;
    if (done) done = follow();
    source_.link().stop_watch();
    if (process_.is_stopped()) return interrupted();
    const Error& error = done.error();
    // Retry if the disk is full. Other I/O errors at startup suggest a wrong path, and are fatal.
    const bool is_transient = error.code == Errc::io &&
                              (has_compared_ || error.reason == ErrorReason::disk_full) &&
                              !options_.once;
    if (error.code != Errc::mismatch && !is_transient) return done;
    if (!is_transient || state_.point.revision != revision_before) reported.clear();
    if (!error.message.empty() && std::exchange(reported, error.message) != error.message) {
      process_.warn(error.message + (is_transient ? "; trying again" : "; comparing all keys"));
    }
    if (!error.message.empty()) process_.pause(is_transient ? kCountInterval : kProbeInterval / 5);
  }
  const auto is_in_source = [this](const std::string& name) {
    return source_keys_.find(name) != nullptr;
  };
  const auto lacking =
      std::ssize(too_large_.names) + std::ranges::count_if(left_.names, is_in_source);
  if (lacking > 0) {
    return Error{Errc::refused,
                 formatted("the copy lacks {} of {} keys", lacking, source_keys_.keys().size())};
  }
  const std::size_t kept = kept_.names.size();
  if (kept == 0) return {};
  return Error{Errc::refused, formatted("the copy has {}{} that the source lacks", kept,
                                        kept == 1 ? " key" : " keys")};
}

Result<void> Copier::compare() {
  if (const auto response = source_.get(source_.probe()); !response) return response.error();
  const MirrorOrigin origin{source_.link().cluster_id(), options_.key_namespace + options_.prefix};
  if (state_.other_than(origin) && !options_.replaces) {
    return Error{Errc::refused,
                 "the source is another cluster than before; the copy stays as it is. Should it "
                 "follow, start again with --replace"};
  }
  Result<MirrorState> opened = target_.open(origin);
  if (!opened) return opened.error();
  state_ = std::move(*opened);
  const Instant begun = process_.now();
  progress_at_ = begun + kProgressInterval;
  // Read the current keys before the old revision, so that a restore in between is detected.
  Result<Snapshot> now = read_source(source_, options_.prefix, 0, {}, progress("has read"));
  if (!now) return now.error();
  Result<std::optional<Snapshot>> read = read_past(*now);
  if (!read) return read.error();
  if (source_.link().cluster_id() != origin.cluster_id) return mismatch_error("");
  std::optional<Snapshot>& stored = *read;
  const Snapshot* const past = stored ? &*stored : nullptr;
  const Result<History> history = classify_copy(*now, past);
  if (!history) return history.error();

  // Replay the missed events if possible, because that keeps the source's transactions atomic.
  const bool replays = !options_.once && !has_compared_ && *history == History::unbroken &&
                       past != nullptr && is_copy_of(*past);
  std::vector<Intent> intents =
      replays ? intents_for(*past, past, *history) : intents_for(*now, past, *history);
  source_keys_ = replays && stored ? std::move(*stored) : std::move(*now);
  source_keys_.drop_values();
  for (Differences* each : {&kept_, &left_, &too_large_}) each->names.clear();
  if (Result<void> done = carry_out(std::move(intents)); !done) return done;

  has_compared_ = true;
  source_mismatched_ = false;
  count_interval_ =
      std::clamp<Duration>((process_.now() - begun) * 10, kCountInterval, std::chrono::minutes(1));
  count_at_ = process_.now() + count_interval_;
  const std::string revision = formatted("revision {}", source_keys_.revision());
  const bool has_all = left_.names.empty() && too_large_.names.empty();
  process_.inform(replays ? "goes on from " + revision
                          : formatted("{}{} keys of {}", has_all ? "has all " : "has compared ",
                                      source_keys_.keys().size(), revision));
  return {};
}

Result<std::optional<Snapshot>> Copier::read_past(const Snapshot& now) {
  const std::int64_t revision = state_.point.revision;
  if (revision == 0 || revision > now.revision()) return std::optional<Snapshot>();
  if (revision == now.revision()) return std::optional(now);
  Result<Snapshot> past =
      read_source(source_, options_.prefix, revision, now.keys(), progress("has checked"));
  if (past) return std::optional(std::move(*past));
  if (past.error().code == Errc::compacted) return std::optional<Snapshot>();
  return past.error();
}

// Determines who wrote each key in the copy, and whether the source was wiped or restored.
Result<History> Copier::classify_copy(const Snapshot& now, const Snapshot* past) {
  const Result<CopiedKeys> listed = target_.list(progress("has looked at the copy of"));
  if (!listed) return listed.error();
  // If the target was restored meanwhile, the listed keys do not match the stored state.
  if (Result<void> same = target_.check(false); !same) return same.error();
  CopiedKeys copy = *listed;
  attribute(copy, state_, now, past, manifest_.keys());
  Result<History> history = classify_history(state_, now, past, copy);
  if (!history && !options_.replaces) return history;
  manifest_ = Manifest(target_.listed_at());
  for (const auto& [name, copied] : copy) {
    manifest_.set(name, copied);
    if (listed->at(name).author != copied.author) target_.set_author(name, copied);
  }
  if (history) return history;
  state_.point = {};
  return History::unknown;
}

std::vector<Copier::Intent> Copier::intents_for(const Snapshot& keys, const Snapshot* past,
                                                History history) const {
  std::vector<Intent> intents;
  const bool is_witnessed = history == History::witnessed;
  const std::set<Digest> unproven =
      is_witnessed ? unwitnessed(state_, keys, manifest_.keys()) : std::set<Digest>();
  for (const auto& [name, copied] : manifest_.keys()) {
    if (keys.find(name) != nullptr) continue;
    const bool was_there = past != nullptr && past->find(name) != nullptr;
    // A leased key must not outlive its owner, so treat it as deleted. Check the name too: a copy
    // has no lease if it is a file, or if an earlier release wrote it.
    const bool was_leased = copied.is_leased || is_always_leased(options_.prefix + name);
    const bool was_deleted = (is_witnessed && !unproven.contains(digest_of(name))) || was_leased ||
                             (history == History::unbroken && was_there);
    intents.push_back({.name = name, .was_deleted = was_deleted});
  }
  for (const auto& [name, key] : keys.keys()) intents.push_back({.name = name, .wanted = key});
  return intents;
}

bool Copier::is_copy_of(const Snapshot& past) const {
  return state_.is_complete &&
         std::ranges::all_of(
             intents_for(past, &past, History::unbroken), [this](const Intent& intent) {
               const Action action = action_of(intent);
               return action == Action::none || (action == Action::leave && !intent.wanted) ||
                      (action == Action::keep && state_.has_kept);
             });
}

// Copies the source's events until an error occurs. It never returns success.
Result<void> Copier::follow() {
  for (Instant probe_at = process_.now() + kProbeInterval;;) {
    Result<std::vector<Event>> events =
        receive_events(std::max(probe_at - process_.now(), Duration()));
    if (!events) return events.error();
    if (!events->empty()) {
      if (Result<void> taken = apply_events(std::move(*events)); !taken) return taken;
    }
    if (process_.now() < probe_at) continue;
    if (Result<void> good = probe(); !good) return good;
    probe_at = process_.now() + kProbeInterval;
  }
}

// Waits up to `timeout` for an event, and returns the pending events, in whole revisions.
Result<std::vector<Event>> Copier::receive_events(Duration timeout) {
  const Get range = read_prefix(options_.prefix);
  const Watch watch{.key = range.key,
                    .range_end = range.range_end,
                    .start_revision = source_keys_.revision() + 1,
                    .prev_kv = true,
                    .seen_revision = source_keys_.revision()};
  std::vector<Event> events;
  for (std::size_t bytes = 0; bytes < kBacklogBytes; timeout = {}) {
    Result<WatchNotice> notice = source_.link().next(watch, timeout);
    if (process_.is_stopped()) return interrupted();
    if (!notice && notice.error().code == Errc::timed_out) return events;
    if (!notice || notice->kind == WatchNotice::Kind::compacted) {
      if (!events.empty()) break;
      if (notice) return mismatch_error("the source no longer has the changes since the copy");
      if (!machine::is_transient(notice.error().code)) return notice.error();
      process_.pause(kProbeInterval / 5);
      break;
    }
    for (Event& event : notice->events) {
      bytes += event.kv.key.size() + 2 * event.kv.value.size() + kOverheadBytes;
      events.push_back(std::move(event));
    }
  }
  source_.link().stop_watch();
  return events;
}

Result<void> Copier::apply_events(std::vector<Event> events) {
  Result<void> good = check_source(events.front().kv.mod_revision - 1, events);
  if (good) good = target_.check_cycle();
  if (!good) return good;
  source_mismatched_ = false;
  std::map<std::string, Intent> step;
  for (auto first = events.begin(); first != events.end() || !step.empty();) {
    const auto last = std::find_if(first, events.end(), [&first](const Event& event) {
      return event.kv.mod_revision != first->kv.mod_revision;
    });
    // Batch several revisions into one write, but do not split a revision that fits into one.
    const auto size = step.size() + static_cast<std::size_t>(last - first);
    if (!step.empty() && (first == events.end() || size > changes_max_)) {
      std::vector<Intent> intents;
      intents.reserve(step.size());
      for (auto& [name, intent] : step) intents.push_back(std::move(intent));
      step.clear();
      if (Result<void> done = carry_out(std::move(intents)); !done) return done;
    }
    for (; first != last; ++first) {
      source_keys_.advance_to(first->kv.mod_revision);
      if (!is_copied(first->kv.key)) continue;
      const std::string name = first->kv.key.substr(options_.prefix.size());
      if (!source_keys_.leads_to(name, *first)) {
        return mismatch_error("a change in the source does not fit the keys that were copied");
      }
      // If a key is created and deleted in one batch, a copy with that name is of an older key.
      const Intent fresh{
          .name = name, .was_deleted = source_keys_.find(name) != nullptr, .is_event = true};
      Intent& intent = step.try_emplace(name, fresh).first->second;
      intent.wanted.reset();
      if (first->type == Event::Type::put) intent.wanted = source_key_of(first->kv);
      source_keys_.set(name, intent.wanted);
    }
  }
  return {};
}

// Detects a wipe or restore, which a watch misses if the source has reached the same revision again
// when the client reconnects. It rereads the newest key at `revision`, and compares it with the
// known key. `next` holds the events after `revision`.
Result<void> Copier::check_source(std::int64_t revision, std::span<const Event> next) {
  const std::string* const name = source_keys_.newest();
  Get get = source_.probe();
  if (name != nullptr) get = {.key = options_.prefix + *name, .keys_only = true};
  get.revision = revision;
  Result<GetResult> got = source_.get(get);
  const bool is_compacted = !got && got.error().code == Errc::compacted;
  if (is_compacted) {
    get.revision = 0;
    got = source_.get(get);
  }
  const Error other = mismatch_error("the source does not show the keys that were copied");
  if (!got) return got.error().reason == ErrorReason::future_revision ? other : got.error();
  if (source_.link().cluster_id() != state_.origin.cluster_id) return other;
  if (name == nullptr) return {};
  const SourceKey& key = source_keys_.keys().at(*name);
  const bool is_same = !got->kvs.empty() && got->kvs.front().create_revision == key.created &&
                       (is_compacted || got->kvs.front().mod_revision == key.modified);
  const auto is_deletion = [&](const Event& event) {
    return event.type == Event::Type::erase && event.kv.key == get.key;
  };
  if (is_same || (is_compacted && std::ranges::any_of(next, is_deletion))) return {};
  return other;
}

// Checks both sides, because the watch is also silent if a side is unreachable or lost its keys.
Result<void> Copier::probe() {
  Result<void> good = check_source(source_keys_.revision(), {});
  // Require two mismatches in a row, because the newest key's deletion event may be in flight.
  const bool mismatches = !good && good.error().code == Errc::mismatch;
  if (!std::exchange(source_mismatched_, mismatches) && mismatches) good = {};
  if (!good) return good;
  target_.renew_leases();
  const bool counts = process_.now() >= count_at_;
  if (counts) count_at_ = process_.now() + count_interval_;
  good = target_.check(counts);
  return good ? target_.check_cycle() : good;
}

Action Copier::action_of(const Intent& intent) const {
  const std::optional<CopiedKey> copied = manifest_.find(intent.name);
  KeyCase key{.in_source = intent.wanted.has_value(), .was_deleted = intent.was_deleted};
  if (!copied) return action_for(key);
  key.in_copy = true;
  key.is_own = copied->author == Author::mirror;
  key.replaces = options_.replaces && copied->author != Author::unmanaged;
  key.is_same = intent.wanted && intent.wanted->digest == copied->digest &&
                copied->is_leased == needs_lease(intent) && !(intent.is_event && key.is_own);
  return action_for(key);
}

Result<void> Copier::carry_out(std::vector<Intent> intents) {
  // Do the deletions first. The state can then record the new revision, because every key that is
  // left in the copy exists at that revision, even if the mirror exits before the puts.
  std::ranges::stable_partition(intents, [](const Intent& intent) { return !intent.wanted; });
  progress_at_ = std::max(progress_at_, process_.now() + kProgressInterval / 5);
  const Progress report_progress = progress("has copied");
  std::span<const Intent> rest = intents;
  do {
    if (process_.is_stopped()) return interrupted();
    const Result<std::size_t> settled = write_some(rest);
    if (!settled) return settled.error();
    rest = rest.subspan(*settled);
    if (!rest.empty()) report_progress(std::ssize(intents) - std::ssize(rest), std::ssize(intents));
  } while (!rest.empty());
  target_.renew_leases();
  for (Differences* each : {&kept_, &left_, &too_large_}) each->report(process_, options_.prefix);
  return {};
}

Result<std::size_t> Copier::write_some(std::span<const Intent> intents) {
  std::vector<Change> changes;
  std::size_t bytes = 0;
  std::size_t count = 0;
  for (; count < intents.size(); ++count) {
    const Intent& intent = intents[count];
    const Action action = action_of(intent);
    if (action == Action::put || action == Action::erase) {
      const std::size_t more = 2 * intent.name.size() +
                               (intent.wanted ? intent.wanted->value->size() : 0) + kOverheadBytes;
      if (changes.size() == changes_max_ || (!changes.empty() && bytes + more > bytes_max_)) break;
      Result<Change> change = change_of(intent);
      if (!change) return change.error();
      changes.push_back(std::move(*change));
      bytes += more;
    }
    record_action(intent, action);
  }
  MirrorState state = state_;
  const bool has_deleted = count == intents.size() || intents[count].wanted;
  if (has_deleted) state.point = source_keys_.point(options_.once ? kWitnessesOfOnce : kWitnesses);
  // Until all deletions are handled, remember the keys that the source lost before this run.
  state.record_kept(kept_.names, options_.once ? kKeptMaxOfOnce : kKeptMax,
                    /*forgets_earlier=*/has_deleted);
  state.is_complete = count == intents.size() && too_large_.names.empty();
  record_pending(intents.subspan(count), state);
  const Result<WriteResult> written = write(changes, state);
  if (!written) return written.error();
  if (written->outcome == WriteResult::Outcome::done) return count;
  if (written->outcome == WriteResult::Outcome::unexpected) return std::size_t{0};
  if (changes.size() > 1) {
    if (written->outcome == WriteResult::Outcome::too_many) changes_max_ = changes.size() / 2;
    if (written->outcome == WriteResult::Outcome::too_large) bytes_max_ = bytes / 2;
    return std::size_t{0};
  }
  const std::string& name = changes.front().name;
  too_large_.add(name);
  state.is_complete = false;
  manifest_.record_as_pending(name, state);
  const Result<WriteResult> without = write({}, state);
  return without ? Result<std::size_t>(count) : without.error();
}

// Records the keys whose copies are older than the state's revision, to mark them as the mirror's.
void Copier::record_pending(std::span<const Intent> rest, MirrorState& state) const {
  state.pending.clear();
  for (const Intent& intent : rest.first(std::min(rest.size(), kPendingMax))) {
    if (intent.wanted) manifest_.record_as_pending(intent.name, state);
  }
  for (const std::string& name : too_large_.names) {
    if (state.pending.size() >= kPendingMax) break;
    manifest_.record_as_pending(name, state);
  }
}

void Copier::record_action(const Intent& intent, Action action) {
  too_large_.names.erase(intent.name);
  action == Action::keep ? kept_.add(intent.name) : kept_.remove(intent.name);
  action == Action::leave ? left_.add(intent.name) : left_.remove(intent.name);
  std::optional<CopiedKey> copied = manifest_.find(intent.name);
  if (action != Action::none || !copied || copied->author == Author::mirror) return;
  // If somebody has reverted their edit in the copy, the key belongs to the mirror again.
  copied->author = Author::mirror;
  manifest_.set(intent.name, copied);
  target_.set_author(intent.name, *copied);
}

// With --once, nobody renews leases, so a leased copy would expire while its original exists. Only
// the keys of recipes get a lease then, because a copied lock must not block forever.
bool Copier::needs_lease(const Intent& intent) const {
  if (!intent.wanted || intent.wanted->lease == 0 || !target_.has_leases()) return false;
  return !options_.once || is_recipe_key(options_.prefix + intent.name, intent.wanted->lease) ||
         is_recipe_key(options_.dest_prefix + intent.name, intent.wanted->lease);
}

Result<Change> Copier::change_of(const Intent& intent) {
  Change change{.name = intent.name, .expected = manifest_.find(intent.name)};
  if (!intent.wanted) return change;
  change.value = intent.wanted->value;
  const LeaseId lease = intent.wanted->lease;
  if (!needs_lease(intent)) return change;
  if (!std::exchange(has_reported_leases_, true)) {
    process_.inform("keys with a lease, such as " + key_text(options_.prefix + intent.name) +
                    ", get one in the copy, too; they expire there once no mirror runs");
  }
  if (!ttls_.contains(lease)) {
    if (ttls_.size() > source_keys_.keys().size()) ttls_.clear();
    const Result<LeaseInfo> info = source_.call(Cluster::Size::small, [&](Duration timeout) {
      return source_.link().lease_info(lease, timeout);
    });
    const bool is_unknown = !info && (info.error().code == Errc::not_found ||
                                      info.error().reason == ErrorReason::missing_right);
    if (!info && !is_unknown) return info.error();
    ttls_[lease] =
        std::max(std::chrono::seconds(1),
                 std::chrono::ceil<std::chrono::seconds>(info ? info->granted : Duration()));
  }
  change.ttl = ttls_[lease];
  return change;
}

// Writes the changes to the target, and updates the manifest to match.
Result<WriteResult> Copier::write(std::span<const Change> changes, const MirrorState& state) {
  const auto enter = [&](std::int64_t revision) {
    for (const Change& change : changes) {
      std::optional<CopiedKey> copied;
      if (change.value) {
        copied =
            CopiedKey{digest_of(*change.value), revision, Author::mirror, change.ttl.count() != 0};
      }
      manifest_.set(change.name, copied);
    }
  };
  enter(0);
  MirrorState next = state;
  manifest_.record_in(next);
  next.written_at = 0;
  Result<WriteResult> written = target_.write(changes, next);
  if (written && written->outcome == WriteResult::Outcome::done) {
    enter(written->revision);
    state_ = std::move(next);
    return written;
  }
  for (const Change& change : changes) manifest_.set(change.name, change.expected);
  if (written) {
    for (const auto& [name, copied] : written->found) manifest_.set(name, copied);
  }
  return written;
}

Progress Copier::progress(const char* doing) {
  return [this, doing](std::int64_t done, std::int64_t all) {
    target_.renew_leases();
    if (process_.now() < progress_at_) return;
    progress_at_ = process_.now() + kProgressInterval;
    process_.inform(formatted("{} {} of {} keys", doing, done, all));
  };
}

}  // namespace conclave::mirror
