// Who can lead, as a table. In each row, a leads with a position, and b is the other candidate.

#include "conclave/failover/rules/eligibility.h"

#include <algorithm>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/failover/commands/hand_over.h"
#include "conclave/failover/rules/alone.h"
#include "conclave/failover/rules/drain.h"
#include "conclave/failover/rules/followers.h"
#include "conclave/failover/rules/holders.h"
#include "conclave/failover/rules/succession.h"
#include "conclave/failover/rules/verdict.h"
#include "conclave/failover/summary.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

struct Case {
  const char* who;
  Reason published;
  std::optional<When> earliest;  // nullopt: it never leads
  Entry::Settings settings{.rank_changes = true};
};

constexpr Entry::Settings kNeverLeads{.rank_changes = true, .never_leads = true};
constexpr Entry::Settings kNoService{.has_no_service = true};

constexpr Case kCases[] = {
    {"a healthy replica", Reason::none, When::now},

    {"one that waits for a better candidate", Reason::better_absent, When::soon},
    {"one that allows for a wiped store", Reason::store_may_be_wiped, When::soon},

    {"one that follows a disputed term", Reason::disputed, When::if_forced},
    {"one that is out of sync", Reason::out_of_sync, When::if_forced},
    {"one whose position cannot be read", Reason::no_position, When::if_forced},
    {"one that is beyond --max-lag", Reason::behind, When::if_forced},
    {"one that has yet to detach", Reason::detaching, When::if_forced},
    {"one that may lack writes", Reason::may_lack_writes, When::if_forced},
    {"one that is not on the failsafe roster", Reason::not_on_roster, When::if_forced},

    {"one that a pause keeps out", Reason::paused, When::after_pause},

    {"an unhealthy one", Reason::unhealthy, When::ever},
    {"one whose demotion fails", Reason::demotion_fails, When::ever},
    {"one that demotes a leftover", Reason::demotes_leftover, When::ever},
    {"one whose on-demote cannot start", Reason::cannot_demote, When::ever},
    {"one without a priority yet", Reason::priority_unknown, When::ever},
    {"one that is ending", Reason::ending, When::ever},
    {"one with a reason of a later release", Reason::unknown, When::ever},

    {"one with --never-lead", Reason::never_leads, std::nullopt, kNeverLeads},
    {"an unhealthy one with --never-lead", Reason::unhealthy, std::nullopt, kNeverLeads},
    {"one with --never-lead that has just started", Reason::none, std::nullopt, kNeverLeads},
    {"a mistyped command", Reason::no_service, std::nullopt, kNoService},
    {"a mistyped command that came before the leader", Reason::none, std::nullopt, kNoService},
};

Snapshot election_with(const Case& row) {
  const Entry a{.settings = {.rank_changes = true, .yields_to_drain = true},
                .candidate = "a",
                .copies = 2,
                .key = "a"};
  const Entry b{.process = {.label = "b", .host = ""},
                .rank = 10,
                .settings = row.settings,
                .reason = row.published,
                .candidate = "b",
                .position = 10,
                .key = "b"};
  Snapshot snapshot{.queue = {{.kv = {.key = "a"}, .entry = a}}, .ready = Signal{}};
  snapshot.records = {{"a", a}, {"b", b}};
  if (row.published == Reason::none) {
    snapshot.queue.push_back({.kv = {.key = "b"}, .entry = b});
  } else {
    snapshot.ineligible.push_back(b);
  }
  return snapshot;
}

TEST(Eligibility, FollowsTheTable) {
  using enum When;
  for (const Case& row : kCases) {
    const Snapshot snapshot = election_with(row);
    const Entry& b = snapshot.records.at("b");
    for (const When when : {now, soon, if_forced, after_pause, ever}) {
      EXPECT_EQ(can_lead(snapshot, b, when), row.earliest && when >= row.earliest)
          << row.who << ", at step " << static_cast<int>(when);
    }
    EXPECT_EQ(is_bar(bar_to_leading(snapshot, b)), !row.earliest) << row.who;
  }
}

TEST(Eligibility, OnlyACandidateThatCanLeadNowIsChosenAsSuccessor) {
  for (const Case& row : kCases) {
    SCOPED_TRACE(row.who);
    Snapshot snapshot = election_with(row);
    snapshot.drains[candidate_id("", "")] = {.host = "a", .revision = 1};
    const bool is_chosen = row.earliest == When::now;
    EXPECT_EQ(better_than(snapshot, snapshot.history, kAnyRanking) != nullptr, is_chosen);
    EXPECT_EQ(successor_of_step_down(snapshot, snapshot.history) != nullptr, is_chosen);
    EXPECT_EQ(decide_drain(snapshot, snapshot.history).successor != nullptr, is_chosen);
  }
}

TEST(Eligibility, ADrainedLeaderPrefersAnUpgradedSuccessorThatIsQualified) {
  // The leader is at position 10, and b has the rank 12. A rollout has drained c after b.
  const auto successor = [](bool has_positions, std::int64_t rank, std::int64_t replay_lag = 0) {
    Snapshot snapshot = election_with(kCases[0]);
    snapshot.drains[candidate_id("", "")] = {.host = "a", .revision = 9};
    Term& term = snapshot.history.terms.emplace_back();
    term.promoted = true;
    term.position = 10;
    Entry& b = snapshot.queue.back().entry.value();
    b.settings.rank_changes = has_positions;
    b.rank = b.position = 12;
    b.last_drain = 1;
    Entry c = b;
    c.process.label = c.candidate = c.key = "c";
    c.rank = c.position = rank;
    c.provenance.replay_lag = replay_lag;
    c.last_drain = 2;
    snapshot.queue.push_back({.kv = {.key = "c"}, .entry = c});
    return decide_drain(snapshot, snapshot.history).successor->kv.key;
  };
  EXPECT_EQ(successor(true, 10), "c");
  EXPECT_EQ(successor(true, 9), "b");
  EXPECT_EQ(successor(true, 12, 1), "b");
  EXPECT_EQ(successor(false, 12), "c");
  EXPECT_EQ(successor(false, 11), "b");
}

// Whether `--hand-over b` sends its request, and so makes the leader demote its service.
bool asks_for_hand_over(const Snapshot& election) {
  const Keys keys("db");
  std::vector<KeyValue> queue;
  std::vector<KeyValue> own;
  for (const Place& place : election.queue) {
    const LeaseId lease = std::ssize(queue) + 1;
    const std::string key = session::contender_key("db", lease, session::TurnKind::election, 2);
    queue.push_back({.key = key, .value = place.kv.key, .lease = lease});
    own.push_back(
        {.key = keys.entry_of(key), .value = place.entry.value().encode(), .lease = lease});
  }
  own.push_back({.key = keys.ready, .value = Signal{.key = queue.front().key}.encode()});
  HandOverMachine command({.name = "db", .successor = "b"});
  command.start({});
  for (auto actions = command.take_actions(); !actions.empty(); actions = command.take_actions()) {
    for (const HandOverMachine::Action& action : actions) {
      if (std::holds_alternative<machine::SendTxn>(action)) return true;
      if (const auto* read = std::get_if<machine::SendGet>(&action)) {
        command.on_get({}, read->request,
                       GetResult{.revision = 7, .kvs = read->get.key == keys.queue ? queue : own});
      }
    }
  }
  return false;
}

TEST(Eligibility, AnOperatorCannotHandOverToACandidateThatNeverLeads) {
  for (const Case& row : kCases) {
    EXPECT_EQ(asks_for_hand_over(election_with(row)), row.earliest == When::now) << row.who;
  }
}

TEST(Eligibility, ACandidateThatNeverLeadsHoldsNobodyUp) {
  for (const Case& row : kCases) {
    SCOPED_TRACE(row.who);
    Snapshot snapshot = election_with(row);
    Entry a = snapshot.records.at("a");
    EXPECT_EQ(candidate_ignoring_copies(snapshot, a), row.earliest ? "b" : "");

    // Both have stopped, and a starts again. The higher position is b's.
    a.in_first_ttl = true;
    a.copies = 0;
    snapshot = {.ineligible = {a}, .records = snapshot.records};
    const Verdict verdict = decide({.snapshot = &snapshot,
                                    .history = snapshot.history,
                                    .records = snapshot.records,
                                    .own = a});
    EXPECT_EQ(verdict.reason, row.earliest ? Reason::better_absent : Reason::not_first);
  }
}

TEST(Eligibility, ACandidateWithoutAServiceLeadsWhereNobodyHasAPosition) {
  Snapshot snapshot = election_with({"a plain candidate", Reason::none, When::now, kNoService});
  snapshot.queue.front().entry.value().settings.rank_changes = false;
  EXPECT_TRUE(can_lead(snapshot, snapshot.records.at("b"), When::now));
}

// Under --copies 2, a leads, and b and c have all its data.
Snapshot three_in_sync() {
  Snapshot snapshot{.ready = Signal{}};
  Term& term = snapshot.history.terms.emplace_back();
  term.id = 7;
  term.candidate = "a";
  term.promoted = true;
  for (const char* name : {"a", "b", "c"}) {
    Entry& entry = snapshot.records[name];
    entry.process.label = entry.candidate = entry.key = name;
    entry.settings.rank_changes = entry.settings.must_follow = true;
    entry.rank = entry.position = 1000;
    entry.copies = 2;
    entry.synced = term.id;
    snapshot.queue.push_back({.kv = {.key = name, .value = name}, .entry = entry});
  }
  return snapshot;
}

TEST(Eligibility, ACandidateWithoutFlagsInheritsOrIsRefused) {
  Snapshot snapshot = three_in_sync();
  Entry& a = snapshot.records.at("a");
  Entry own{.settings = {.rank_changes = true}, .candidate = "d"};
  const auto source = [&](const Entry* leader, Heir heir) -> std::string {
    const Result<const Entry*> found = source_of_limits(snapshot, leader, own, heir);
    return !found ? "refused" : *found == nullptr ? "nobody" : (*found)->candidate;
  };
  constexpr Heir kOwnHooks{.can_detach = true};
  constexpr Heir kShippedHooks{.can_detach = true, .has_default = true};
  a.max_lag = kAnyLag;
  EXPECT_EQ(source(&a, kOwnHooks), "a");
  EXPECT_EQ(source(nullptr, kOwnHooks), "a");
  EXPECT_EQ(source(nullptr, {}), "nobody");
  EXPECT_EQ(source(&a, {}), "refused");
  own.settings.never_leads = true;
  EXPECT_EQ(source(&a, {}), "nobody");

  // The leader has no flag.
  own.copies = 2;
  a.copies = 0;
  a.max_lag.reset();
  for (const int reported : {0, 1, 2}) {
    a.notes.copies = reported;
    EXPECT_EQ(source(&a, kShippedHooks), reported == 1 ? "refused" : "nobody");
  }
  a.notes.copies = 1;
  a.settings.is_asynchronous = true;
  EXPECT_EQ(source(&a, kShippedHooks), "a");
  a.settings.is_asynchronous = false;
  own.candidate = "a";
  EXPECT_EQ(source(&a, kShippedHooks), "refused");
  snapshot.records.erase("b");
  snapshot.records.erase("c");
  EXPECT_EQ(source(&a, kShippedHooks), "nobody");
}

TEST(Eligibility, TheLastLeadersLimitsHoldWhereTheyAreStricter) {
  struct Row {
    Limits leaders;
    Limits given;
    std::optional<Limits> result;  // empty if the candidate is refused
    bool is_vacant = false;
    bool can_detach = true;
    const char* candidate = "d";
  };
  const Limits none;
  const Limits two{2, kAnyLag};
  const Limits three{3, kAnyLag};
  const Row rows[] = {{two, none, two},
                      {two, three, two},
                      {three, two, two},
                      {none, two, two},
                      {two, {0, 9}, Limits{2, 9}},
                      {{0, 5}, {0, 9}, Limits{0, 9}},
                      {{0, 5}, {0, 9}, Limits{0, 5}, true},
                      {{0, 9}, {0, 5}, Limits{0, 5}, true},
                      {{0, 5}, none, Limits{0, 5}, true},
                      {two, none, std::nullopt, false, false},
                      {two, none, none, false, true, "a"},
                      {two, none, two, true, true, "a"},
                      {two, none, none, true, false, "a"}};
  for (const Row& row : rows) {
    SCOPED_TRACE(&row - rows);
    History history = three_in_sync().history;
    history.terms.back().ended_ms = row.is_vacant ? 1 : 0;
    const Entry leader{
        .candidate = "a", .max_lag = row.leaders.max_lag, .copies = row.leaders.copies};
    const Entry own{.settings = {.rank_changes = true}, .candidate = row.candidate};
    const Result<Limits> limits =
        stricter_limits(history, &leader, own, {.can_detach = row.can_detach, .given = row.given});
    ASSERT_EQ(static_cast<bool>(limits), row.result.has_value());
    if (!row.result) continue;
    EXPECT_EQ(limits->copies, row.result->copies);
    EXPECT_EQ(limits->max_lag, row.result->max_lag);
  }
}

TEST(Eligibility, NobodyCouldTakeOverWhileAReplicaFetchesDataThatItHasLost) {
  for (const auto hook : {Entry::FollowHook::running, Entry::FollowHook::retrying}) {
    for (const int position : {0, 999, 1000, 1001}) {
      Snapshot snapshot = three_in_sync();
      Entry& c = snapshot.queue.back().entry.value();
      c.follower.hook = hook;
      c.reading.is_outdated = true;
      c.highest_position = 1000;
      c.position = position;
      EXPECT_EQ(Holders(snapshot.history, snapshot.records, 2).has_successor(snapshot),
                position >= 1000)
          << position;
    }
  }
}

TEST(Eligibility, StatusNotesEachLayoutInWhichReplicasThatNeverLeadCanBlockAFailover) {
  for (const int copies : {2, 3}) {
    for (const int barred : {0, 1, 2}) {
      SCOPED_TRACE(testing::Message() << copies << " copies, " << barred << " never lead");
      // The leader a has crashed, and its last write has reached only those that never lead.
      Snapshot snapshot = three_in_sync();
      snapshot.records["d"] = snapshot.records.at("c");
      ElectionStatus status;
      status.copies = copies;
      for (auto& [name, entry] : snapshot.records) {
        const bool never_leads = name.front() > 'd' - barred;
        entry.candidate = name;
        entry.position = never_leads ? 1001 : 1000;
        entry.follower.is_detached = name != "a";
        entry.reading.after_term = snapshot.history.terms.back().id;
        CandidateStatus& one = status.aside.emplace_back();
        one.takes_part = true;
        one.never_leads = never_leads;
        one.copies = copies;
      }
      const Holders holders(snapshot.history, snapshot.records, copies);
      const bool blocks = std::ssize(holders.possibly_ahead_of(snapshot.records.at("b"))) >= copies;
      const auto is_note = [](const summary::Finding& finding) {
        return finding.kind == "never_lead_may_block" && !finding.is_problem;
      };
      EXPECT_EQ(blocks, barred >= copies - 1);
      EXPECT_EQ(std::ranges::any_of(summarize({.status = status}).findings, is_note), blocks);
    }
  }
}

TEST(Eligibility, AHandOverIsRefusedOnlyIfItNeedsAReplicaThatCouldNotFollow) {
  Snapshot snapshot = three_in_sync();
  Entry& a = snapshot.queue.front().entry.value();
  Entry& c = snapshot.queue.back().entry.value();
  a.notes.warnings = c.notes.warnings = {"could not follow b; check the password"};
  EXPECT_EQ(why_writes_would_wait(snapshot, a, "b"), "");
  a.is_drained = true;
  EXPECT_NE(why_writes_would_wait(snapshot, a, "b"), "");
  a.is_drained = false;
  a.notes.copies = 3;
  EXPECT_EQ(why_writes_would_wait(snapshot, a, "b"),
            "the successor's writes would wait: c could not follow b; check the password");
  EXPECT_EQ(why_writes_would_wait(snapshot, a, "c"), "");
  c.notes.warnings = {"could not follow b2; check the password"};
  EXPECT_EQ(why_writes_would_wait(snapshot, a, "b"), "");
}

TEST(Eligibility, ALockAtTheHeadOfTheQueueDoesNotLead) {
  const auto leads = [](const std::string& key, const std::string& value) {
    Snapshot snapshot = three_in_sync();
    snapshot.queue.front() = {.kv = {.key = key, .value = value}};
    return snapshot.acting_leader() != nullptr;
  };
  EXPECT_FALSE(leads(session::contender_key("db", 1, session::TurnKind::lock, 2), "host"));
  EXPECT_TRUE(leads(session::contender_key("db", 1, session::TurnKind::election, 2), ""));
  // These are the keys of etcdctl's lock and of its candidate.
  EXPECT_FALSE(leads("db/1", ""));
  EXPECT_TRUE(leads("db/1", "x:1"));
}

}  // namespace
}  // namespace conclave::election
