#include <algorithm>
#include <set>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/election/election.h"
#include "conclave/failover/rules/alone.h"
#include "conclave/failover/rules/demotion.h"
#include "conclave/failover/rules/differences.h"
#include "conclave/failover/rules/histories.h"
#include "conclave/failover/rules/holders.h"
#include "conclave/failover/rules/succession.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/session/optional_right.h"
#include "conclave/session/paged_read.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"
#include "conclave/session/wall_clock.h"

namespace conclave {
namespace {

constexpr std::int64_t kNamesPerPage = 5000;
constexpr std::int64_t kValuesPerPage = 200;

CandidateStatus candidate_status(Contender contender, const election::Entry& entry,
                                 const election::History& history, std::int64_t since_ms) {
  contender.ours = true;
  contender.info = entry.process;
  contender.info->label.clear();
  const std::int64_t now_ms = session::wall_clock_ms();
  contender.age = std::chrono::milliseconds(now_ms - std::clamp<std::int64_t>(since_ms, 0, now_ms));
  CandidateStatus status{.contender = std::move(contender),
                         .takes_part = true,
                         .priority = entry.rank,
                         .preempts = entry.settings.preempts,
                         .hindrance = entry.reason_text};
  status.reason = election::code_of(entry.reason);
  status.warnings = entry.notes.warnings;
  status.check_error = entry.notes.check_error;
  status.hook_error = entry.notes.hook_error;
  status.cannot_reach_leader = entry.notes.cannot_reach_leader;
  status.must_follow = entry.settings.must_follow;
  status.facts = entry.notes.facts;
  status.position_unit = entry.notes.position_unit;
  if (entry.candidate.empty()) return status;
  const election::Term* last = history.last_promoted();
  const election::Rank mark = history.leader_position();
  status.remembered = true;
  if (entry.settings.rank_changes) status.position = entry.position;
  // An entry without a lease is the stored status of a candidate that is not running.
  status.is_position_stale = status.position && (entry.lease == 0 || entry.reading.is_missing);
  if (!status.is_position_stale) status.replay_lag = entry.provenance.replay_lag;
  if (entry.follower.keeps_up && !status.is_position_stale && history.vacant_after() == 0) {
    status.priority = status.position = election::likely_position(history, entry);
  }
  if (status.position && mark && !election::is_of_other_history(*last, entry)) {
    status.lag = election::lag_of(*status.position, *mark);
  }
  if (entry.max_lag != election::kAnyLag) status.max_lag = entry.max_lag;
  status.copies = entry.copies;
  // Report a drop in the replication position as data loss only with --copies, or while failover is
  // paused. Otherwise the drop is either allowed, or already shows up as lag.
  status.has_lost_data = entry.has_fallen_position() && (entry.copies != 0 || history.pause);
  status.waiting = entry.wait_text;
  status.in_sync = election::is_in_sync(history, entry);
  status.follow_runs = entry.follow_runs();
  status.follow_fails = entry.follow_fails();
  status.never_leads = entry.settings.never_leads;
  status.is_last_leader = last != nullptr && last->candidate == entry.candidate;
  status.waits_for_better = entry.waits_for_better();
  status.held_by_max_lag = entry.is_held_by_max_lag();
  return status;
}

CandidateStatus status_outside_queue(const election::Entry& entry,
                                     const election::History& history) {
  Contender contender;
  contender.position = 0;
  contender.value = entry.process.label;
  return candidate_status(std::move(contender), entry, history, entry.process.since_ms);
}

std::vector<TermRecord> history_of(const election::History& history) {
  const auto shown =
      static_cast<std::ptrdiff_t>(std::min(history.terms.size(), election::History::kTermsMax));
  std::vector<TermRecord> terms(history.terms.end() - shown, history.terms.end());
  for (TermRecord& term : terms) {
    // A leader records the reason when its demotion begins, before the term has ended.
    if (term.ended_ms == 0) term.reason.clear();
  }
  // Trim overlapping terms, because a term's end is often noticed only after the next has begun.
  for (std::size_t i = 1; i < terms.size(); ++i) {
    TermRecord& before = terms[i - 1];
    before.ended_ms = std::min(before.ended_ms, std::max(before.began_ms, terms[i].began_ms));
  }
  return terms;
}

std::int64_t copies_in(const election::Snapshot& snapshot) {
  std::int64_t least = 0;
  // Use the --copies setting of stopped candidates only if no candidate is running.
  const bool is_idle = snapshot.running().empty();
  for (const auto& [candidate, record] : snapshot.records) {
    if (record.copies == 0 || (!is_idle && snapshot.entry_of(candidate) == nullptr)) continue;
    least = least == 0 ? record.copies : std::min(least, record.copies);
  }
  return least;
}

void add_leaders_copies(ElectionStatus& status, const election::Snapshot& snapshot,
                        const election::History& history) {
  const election::Term* last = history.last_promoted();
  const auto record = snapshot.records.find(last != nullptr ? last->candidate : "");
  if (record == snapshot.records.end()) return;
  const election::Entry& leader = record->second;
  if (election::has_unreplicated_writes(leader)) status.unreplicated_on = leader.process.label;
  if (!status.leader_acts) return;
  // Prefer the number of copies that the service reports (0 if none) to the stored request.
  status.is_alone = election::is_asked_to_go_alone(snapshot, history) &&
                    (leader.alone.confirmed_request != 0 || history.pause) &&
                    leader.notes.copies < leader.copies;
  if (leader.notes.counts_acknowledgers) status.acknowledgers = leader.notes.acknowledgers;
}

void add_memory(ElectionStatus& status, const election::Snapshot& snapshot,
                const election::History& history) {
  status.history = history_of(history);
  status.mark = history.leader_position();
  for (const auto* running : {&status.candidates, &status.aside}) {
    for (const CandidateStatus& candidate : *running) {
      if (candidate.max_lag && (!status.max_lag || candidate.max_lag < status.max_lag)) {
        status.max_lag = candidate.max_lag;
      }
    }
  }
  status.copies = copies_in(snapshot);
  add_leaders_copies(status, snapshot, history);
  status.lacks_successor =
      status.copies != 0 && status.leader_acts &&
      !election::Holders(history, snapshot.records, status.copies).has_successor(snapshot);
  for (auto [candidate, record] : snapshot.records) {
    if (snapshot.entry_of(candidate) != nullptr) continue;
    record.set_reason(election::Reason::not_running);
    record.follower.hook = election::Entry::FollowHook::idle;
    record.wait_text.clear();
    record.notes = {};
    status.absent.push_back(status_outside_queue(record, history));
  }
  if (!history.pause) return;
  PauseStatus pause{.since_ms = history.pause->since_ms, .resuming = history.pause->resuming};
  if (const election::Term* term = history.paused_term(); term != nullptr && !term->demoted) {
    pause.leader = term->leader;
    pause.leader_runs = snapshot.holder_of(history.pause->key) != nullptr;
  }
  status.pause = std::move(pause);
}

// The parts of an encoded MachineIdentity that stay the same across reboots.
std::string host_of(const election::Entry& entry) {
  const std::string& text = entry.runs_on;
  return text.substr(0, text.find('/')) + text.substr(text.rfind('/') + 1);
}

void add_leaders_warnings(std::vector<std::string>& warnings, const election::Entry& leader,
                          const election::Snapshot& snapshot) {
  const auto is_clone = [&](const election::Entry* other) {
    return !leader.runs_on.empty() && !other->runs_on.empty() && !leader.candidate.empty() &&
           other->candidate == leader.candidate && host_of(*other) != host_of(leader);
  };
  if (std::ranges::any_of(snapshot.running(), is_clone)) {
    warnings.push_back("another host has the same value and the name " + leader.process.host +
                       "; give each host its own name");
  }
  if (leader.notes.copies == 0 && election::commits_with_too_few(leader.notes, leader.copies)) {
    warnings.emplace_back(
        "its check reports last-resort without a number of copies, which counts as too few; if "
        "its writes do wait for replicas, let the check report \"copies N\" too");
  }
  if (leader.copies != 0 &&
      election::has_unknown_replica(leader.notes, std::ssize(snapshot.records))) {
    warnings.emplace_back(
        "a replica without a candidate acknowledges writes, so a crash can leave no leader; "
        "stop that replica, or start its candidate");
  }
}

std::string obstacle_text(const election::Roster& roster) {
  switch (roster.fault) {
    case election::FailsafeFault::none:
      return {};
    case election::FailsafeFault::lacks_flag:
      return roster.subject + " has no --failsafe; restart it with that flag, or --forget it";
    case election::FailsafeFault::has_command:
      return "its leader runs a COMMAND";
    case election::FailsafeFault::alone:
      return "no other candidate is running";
    case election::FailsafeFault::silent:
      return "the leader gets no answer from UDP port " + roster.subject;
  }
  return "the reason is not known to this release";
}

std::optional<FailsafeStatus> failsafe_status(const election::Snapshot& snapshot) {
  const auto lacks_mode = [](const election::Entry* one) { return one->failsafe.address.empty(); };
  if (std::ranges::all_of(snapshot.running(), lacks_mode)) return std::nullopt;
  const election::Place* leader = snapshot.acting_leader();
  if (leader == nullptr || snapshot.history.pause) return FailsafeStatus{};
  if (!leader->entry || lacks_mode(&*leader->entry)) {
    return FailsafeStatus{.obstacle = "its leader " + leader->label() + " has no --failsafe"};
  }
  const std::optional<election::Roster>& roster = snapshot.roster;
  if (!roster || roster->term != leader->term()) return FailsafeStatus{};
  return FailsafeStatus{roster->fault == election::FailsafeFault::none, obstacle_text(*roster)};
}

struct ElectionRead {
  GetResult queue;
  election::Snapshot snapshot;
  election::History history = snapshot.observe(snapshot.history, session::wall_clock_ms());

  // Whether the candidates save their terms in the store. If they do not, the history is reported
  // as empty, without even the current term.
  bool has_history() const { return snapshot.history_revision != 0 || !snapshot.records.empty(); }
};

// If `may_lack_permission` is set and the user may read only the queue, other keys are left out.
Result<ElectionRead> read_election(Store& store, const std::string& name,
                                   bool may_lack_permission) {
  const election::Keys keys(name);
  const auto queue = session::read(store, session::read_queue(name, SortOrder::ascending, 0));
  if (!queue) return queue.error();
  const session::ScopedOptionalRight optional(may_lack_permission);
  const auto read_up_to = [&](const std::string& end) {
    return session::read(store, {.key = keys.root, .range_end = end, .revision = queue->revision});
  };
  auto own = read_up_to(prefix_end(keys.root));
  // An observer may be denied only the last key, which holds the secret of failsafe mode.
  if (!own && own.error().code == Errc::permission_denied && may_lack_permission)
    own = read_up_to(keys.roster);
  if (!own && own.error().code == Errc::compacted)
    return read_election(store, name, may_lack_permission);
  if (!own && own.error().code == Errc::permission_denied && may_lack_permission) own = GetResult{};
  if (!own) return own.error();
  return ElectionRead{*queue, election::Snapshot::of(keys, queue->revision, queue->kvs, own->kvs)};
}

std::optional<std::string> election_of_lasting_record(const KeyValue& kv) {
  const std::size_t end = kv.key.find('/', roots::kElections.size());
  if (kv.lease != 0 || end == std::string::npos || kv.key.compare(end, 3, "/m/") != 0) return {};
  return election::election_of(kv.key.substr(0, end) + "/s/memory");
}

Result<std::set<std::string>> elections_among(Store& store, Get get, bool only_lasting = false) {
  // With `only_lasting`, read the values too, because a keys-only read may omit the lease ids.
  get.keys_only = !only_lasting;
  get.limit = get.keys_only ? kNamesPerPage : kValuesPerPage;
  std::set<std::string> names;
  const Result<void> read =
      session::read_in_pages(store, get, session::Pages::each_at_newest, [&](GetResult& page) {
        for (const KeyValue& kv : page.kvs) {
          auto name = only_lasting ? election_of_lasting_record(kv) : election::election_of(kv.key);
          if (name) names.insert(std::move(*name));
        }
        return true;
      });
  if (!read) return read.error();
  return names;
}

// Checks that --forget can remove the stopped candidate `record`. With --copies and without
// `force`, it fails if too few running candidates have that candidate's writes. It also records in
// `history` that the last term with possible writes had more replicas than will remain known.
Result<void> release_holder(const ElectionRead& read, const election::Entry& record, bool force,
                            election::History& history) {
  const election::Snapshot& snapshot = read.snapshot;
  const std::int64_t copies = copies_in(snapshot);
  if (copies == 0) return {};
  const election::Holders holders(read.history, snapshot.records, copies);
  if (!holders.includes(record)) return {};
  history.find(holders.deciding_term()->id)->had_more_holders = true;
  // The stopped candidate counts as replaced only while there is a leader. Without a leader, we
  // cannot tell whether the running candidates have the latest acknowledged writes.
  const bool is_replaced =
      snapshot.acting_leader() != nullptr && holders.count_replacements(snapshot, record) >= copies;
  if (is_replaced || force) return {};
  return Error{Errc::refused,
               record.process.label + " may have acknowledged writes that fewer than " +
                   std::to_string(copies) + " other candidates have; wait until a leader and " +
                   "enough replicas are current, or accept the risk with --force"};
}

Result<int> forget_candidate(Store& store, const std::string& name, const std::string& value,
                             bool force) {
  const Result<ElectionRead> read = read_election(store, name, /*may_lack_permission=*/false);
  if (!read) return read.error();
  const election::Snapshot& snapshot = read->snapshot;
  const election::Keys keys(name);
  election::History history = read->history;
  Txn txn;
  const election::CandidateName named = snapshot.resolve(value);
  bool is_running = false;
  int count = 0;
  for (const auto& [candidate, record] : snapshot.records) {
    if (!named.matches(record)) continue;
    if (snapshot.entry_of(candidate) != nullptr) {
      is_running = true;
      continue;
    }
    if (!force && &record == election::undemoted_leader(history, snapshot.records)) {
      return Error{Errc::refused, "the demotion of " + value +
                                      " has failed; stop its service, and then use --force"};
    }
    const Result<void> released = release_holder(*read, record, force, history);
    if (!released) return released.error();
    txn.compares.push_back(modified_at(record.key, record.revision));
    txn.success.emplace_back(Delete{.key = record.key});
    ++count;
    if (!record.alone.has_unreplicated_writes) continue;
    const std::string stand_ins = keys.stand_ins(candidate);
    txn.success.emplace_back(Delete{.key = stand_ins, .range_end = prefix_end(stand_ins)});
  }
  if (count == 0 && is_running) {
    return Error{Errc::would_block,
                 value + " is running, or its lease has not expired yet; stop it first"};
  }
  if (count == 0) return Error{Errc::not_found, name + " remembers no candidate " + value};
  txn.compares.push_back(modified_at(keys.history, snapshot.history_revision));
  const bool is_idle =
      snapshot.queue.empty() && snapshot.ineligible.empty() && !snapshot.history.pause;
  if (is_idle && count == std::ssize(snapshot.records)) {
    for (const std::string& key : keys.lasting()) txn.success.emplace_back(Delete{.key = key});
  } else {
    // Save the term history too, because the key that we delete may hold the only copy of the last
    // leader's replication position.
    txn.success.emplace_back(history.put(keys.history));
  }
  const Result<TxnResult> done = session::commit(store, std::move(txn));
  if (!done) return done.error();
  return done->succeeded ? count : forget_candidate(store, name, value, force);
}

// Returns the status of those elections in `names` whose activity matches `are_active`. An election
// is active if it has a running candidate, or if its failover is paused.
Result<std::vector<ElectionStatus>> statuses_of(Store& store, const std::set<std::string>& names,
                                                bool are_active, bool skips_forbidden) {
  const session::ScopedOptionalRight optional(skips_forbidden);
  std::vector<ElectionStatus> all;
  for (const std::string& name : names) {
    Result<ElectionStatus> one = Election::status(store, name);
    if (!one && skips_forbidden && one.error().code == Errc::permission_denied) continue;
    if (!one) return one.error();
    const bool is_active = !one->candidates.empty() || !one->aside.empty() || one->pause;
    if (is_active == are_active) all.push_back(*std::move(one));
  }
  return all;
}

}  // namespace

Result<ElectionStatus> Election::status(Store& store, const std::string& name) {
  const Result<ElectionRead> read = read_election(store, name, /*may_lack_permission=*/true);
  if (!read) return read.error();
  const election::Snapshot& snapshot = read->snapshot;
  const election::History& history = read->history;
  QueueState state = session::queue_state(name, read->queue);

  ElectionStatus status{.name = name, .revision = snapshot.revision};
  status.strays = std::move(state.strays);
  // Without hooks, whoever is first counts as the leader, even the holder of a lock.
  const election::Place* head = snapshot.head();
  status.leader_acts = snapshot.acting_leader() != nullptr ||
                       (head != nullptr && !head->entry && !read->has_history());
  if (const election::Signal* request = snapshot.pending_request()) {
    if (const election::Place* to = snapshot.find(request->to)) status.successor = to->kv.value;
  }
  const election::Place* leader = snapshot.acting_leader();
  const auto differences_of = [leader](const election::Entry& entry) {
    if (leader == nullptr || !leader->entry) return std::string();
    return election::differences_from(*leader->entry, entry, /*only_values=*/true);
  };
  status.candidates.reserve(state.contenders.size());
  // `state.contenders` and `snapshot.queue` come from the same read, so their indexes match.
  for (std::size_t i = 0; i < state.contenders.size(); ++i) {
    const std::optional<election::Entry>& entry = snapshot.queue.at(i).entry;
    if (!entry) {
      status.candidates.push_back({.contender = std::move(state.contenders[i])});
      continue;
    }
    const std::int64_t since_ms =
        i == 0 && snapshot.ready ? snapshot.ready->since_ms : entry->process.since_ms;
    status.candidates.push_back(
        candidate_status(std::move(state.contenders[i]), *entry, history, since_ms));
    status.candidates.back().differences = differences_of(*entry);
    if (i == 0) add_leaders_warnings(status.candidates.back().warnings, *entry, snapshot);
  }
  status.aside.reserve(snapshot.ineligible.size());
  for (const election::Entry& entry : snapshot.ineligible) {
    status.aside.push_back(status_outside_queue(entry, history));
    status.aside.back().differences = differences_of(entry);
  }
  status.failsafe = failsafe_status(snapshot);
  if (read->has_history()) add_memory(status, snapshot, history);
  return status;
}

Result<std::vector<TermRecord>> Election::history(Store& store, const std::string& name) {
  const Result<ElectionRead> read = read_election(store, name, /*may_lack_permission=*/false);
  if (!read) return read.error();
  return read->has_history() ? history_of(read->history) : std::vector<TermRecord>();
}

Result<int> Election::forget(Store& store, const std::string& name, const std::string& value) {
  return forget_candidate(store, name, value, /*force=*/false);
}

Result<int> Election::force_forget(Store& store, const std::string& name,
                                   const std::string& value) {
  return forget_candidate(store, name, value, /*force=*/true);
}

Result<std::vector<ElectionStatus>> Election::list_all(Store& store) {
  const std::string zero(1, '\0');
  auto names = [&] {
    const session::ScopedOptionalRight optional;
    return elections_among(store, {.key = zero, .range_end = zero});
  }();
  const bool is_limited = !names && names.error().code == Errc::permission_denied;
  if (is_limited) {
    const std::string root(roots::kElections);
    names = elections_among(store, {.key = root, .range_end = prefix_end(root)});
  }
  if (!names) return names.error();
  return statuses_of(store, *names, /*are_active=*/true, /*skips_forbidden=*/is_limited);
}

Result<std::vector<ElectionStatus>> Election::list_finished(Store& store) {
  const std::string root(roots::kElections);
  const auto names =
      elections_among(store, {.key = root, .range_end = prefix_end(root)}, /*only_lasting=*/true);
  if (!names) return names.error();
  return statuses_of(store, *names, /*are_active=*/false, /*skips_forbidden=*/true);
}

}  // namespace conclave
