// Who leads next, and why, as a table. Each row describes an election just after a's term has
// ended, and gives the verdict of the candidate b.

#include "conclave/failover/rules/verdict.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/holders.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {
namespace {

using namespace std::chrono_literals;

constexpr TermId kLastTerm = 7;
constexpr std::int64_t kLastLeadersPosition = 1000;

enum class Is : std::uint8_t {
  queued,     // its process runs, and has a key in the queue
  entering,   // it runs, and is about to enter the queue
  unhealthy,  // it runs, but its check fails
  absent,     // only the cluster remembers it
};

struct Machine {
  const char* name;
  Rank position;
  Is is = Is::queued;
  bool in_sync = true;
  bool is_fresh = true;  // it has read its position after the term
  bool reading_fails = false;
  bool has_just_started = false;
  bool never_leads = false;
  bool is_detached = true;
  bool follows_a = true;  // it has recorded a as its upstream
  Rank had{};             // a higher position that it has reported before
  bool cannot_demote = false;
  Duration silent_for{};  // when the term ends; only of b, as the first machine
  const char* history = "";
  bool is_loading = false;
  bool has_flags = true;  // the row's --max-lag and --copies
  Reason held_for = Reason::none;
};

struct Row {
  const char* when;
  std::vector<Machine> machines;  // b and the others, in the order of the queue
  const char* verdict;
  Rank max_lag{};
  std::int64_t copies = 0;
  Duration waited{};  // of a TTL of 10 s
  bool leader_crashed = false;
  bool is_paused = false;
  bool is_first_term = false;
  std::optional<Signal> given{};  // how b got the turn
  Clearance::Kind failsafe = Clearance::Kind::clear;
  const char* last_leader = "a";
  Rank promoted_at = kLastLeadersPosition;  // b's position, if b is the last leader
};

const std::vector<Row>& rows() {
  static const std::vector<Row> all = {
      // The order of candidates.
      {"b has the highest position", {{"b", 990}, {"c", 980}}, "lead"},
      {"c has a higher position", {{"b", 980}, {"c", 990}}, "pass: it passes the turn to c"},
      {"both are equal, and b has waited longer", {{"b", 990}, {"c", 990}}, "lead"},
      {"c is ahead, but has not followed a",
       {{"b", 980}, {.name = "c", .position = 5000, .in_sync = false}},
       "lead"},
      {"b's service has answered just before the end of the term",
       {{.name = "b", .position = 990, .is_fresh = false}, {"c", 980}},
       "lead"},
      {"b's service has been silent for some seconds",
       {{.name = "b", .position = 990, .is_fresh = false, .silent_for = 4s}, {"c", 980}},
       "wait: it reads its position again"},
      {.when = "b's service has stayed silent for another TTL",
       .machines = {{.name = "b", .position = 990, .is_fresh = false, .silent_for = 4s}},
       .verdict = "lead",
       .waited = 10s},
      {"c is first in the queue",
       {{"c", 980}, {"b", 990}},
       "wait: another candidate is ahead in the queue"},
      {.when = "an operator has handed over to b, although c is ahead",
       .machines = {{"b", 980}, {"c", 990}},
       .verdict = "lead",
       .given = Signal{.by_operator = true}},

      // What keeps a candidate out, whatever the others do.
      {"b's check fails", {{"b", 990, Is::unhealthy}}, "stay out: not healthy"},
      {"b's on-demote cannot start",
       {{.name = "b", .position = 990, .cannot_demote = true}},
       "stay out: its on-demote cannot start"},
      {"b has --never-lead",
       {{.name = "b", .position = 990, .never_leads = true}},
       "stay out: it never leads"},
      {.when = "the election is paused",
       .machines = {{"b", 990}},
       .verdict = "stay out: the election is paused",
       .is_paused = true},

      // b has led, and c has not followed it.
      {.when = "b has restarted empty",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "c", .position = 2000, .in_sync = false, .history = "first"}},
       .verdict = "stay out: it may lack acknowledged writes that are only on c",
       .last_leader = "b"},
      {.when = "b has restarted from an old dump",
       .machines = {{.name = "b", .position = 500, .history = "first"},
                    {.name = "c", .position = 2000, .in_sync = false, .history = "first"}},
       .verdict = "stay out: it may lack acknowledged writes that are only on c",
       .last_leader = "b"},
      {.when = "b has restarted empty, and c is loading its data",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "c",
                     .position = 2000,
                     .is = Is::unhealthy,
                     .in_sync = false,
                     .reading_fails = true,
                     .history = "first",
                     .is_loading = true}},
       .verdict = "stay out: it may lack acknowledged writes that are only on c",
       .last_leader = "b"},
      {.when = "b's promotion has begun to count from 0",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "c", .position = 2000, .in_sync = false, .history = "first"}},
       .verdict = "lead",
       .last_leader = "b",
       .promoted_at = 0},
      {.when = "c has not taken over for two TTLs",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "c", .position = 2000, .in_sync = false, .history = "first"}},
       .verdict = "lead",
       .waited = 20s,
       .last_leader = "b"},
      {.when = "b has what it was promoted with, and c has abandoned writes",
       .machines = {{.name = "b", .position = 1000, .history = "first"},
                    {.name = "c", .position = 2000, .in_sync = false, .history = "first"}},
       .verdict = "lead",
       .last_leader = "b"},
      {.when = "b's data are of unknown age",
       .machines = {{.name = "b", .position = 1, .history = "new"},
                    {.name = "c", .position = 2000, .in_sync = false, .history = "first"}},
       .verdict = "lead",
       .last_leader = "b"},
      {.when = "the numbers may be no amounts of data",
       .machines = {{.name = "b", .position = 0, .history = ""},
                    {.name = "c", .position = 2000, .in_sync = false, .history = ""}},
       .verdict = "lead",
       .last_leader = "b"},

      // The last leader's position is less than --max-lag.
      {.when = "b has led and is empty, and c has data but has not followed it",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "c", .position = 900, .in_sync = false, .history = "first"}},
       .verdict = "stay out: it may lack acknowledged writes that are only on c",
       .max_lag = 5000,
       .waited = 1h,
       .last_leader = "b"},
      {.when = "b is empty, and a is dead",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "a", .position = 1000, .is = Is::absent, .history = "first"}},
       .verdict = "stay out: it may lack acknowledged writes that are only on a",
       .max_lag = 5000},
      {.when = "b is empty, a is dead, and an operator forces b",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "a", .position = 1000, .is = Is::absent, .history = "first"}},
       .verdict = "lead",
       .max_lag = 5000,
       .given = Signal{.by_operator = true, .entry = "b", .force = true}},
      {.when = "all are empty",
       .machines = {{.name = "b", .position = 0, .history = "new"},
                    {.name = "a", .position = 0, .history = "other"}},
       .verdict = "lead",
       .max_lag = 5000},
      {"b is at 0, but names no history", {{"b", 0}, {"a", 1000, Is::absent}}, "lead", 5000},

      // --failsafe
      {.when = "b has promised a not to lead, and an operator forces it",
       .machines = {{"b", 990}},
       .verdict = "wait: it may have promised the last leader not to lead yet",
       .given = Signal{.by_operator = true, .entry = "b", .force = true},
       .failsafe = Clearance::Kind::promised},
      {.when = "a did not ask b for promises, but c",
       .machines = {{"b", 990}, {"c", 980}},
       .verdict =
           "wait: it waits until the other candidates' promises to the last leader have ended",
       .failsafe = Clearance::Kind::awaits_release},
      {.when = "all whom a asked are gone, and an operator forces b",
       .machines = {{"b", 990}},
       .verdict = "lead",
       .given = Signal{.by_operator = true, .entry = "b", .force = true},
       .failsafe = Clearance::Kind::unlisted},

      // --max-lag
      {"b is far behind, and there is no --max-lag", {{"b", 10}}, "lead"},
      {"b is within --max-lag", {{"b", 900}}, "lead", 100},
      {"b is beyond --max-lag",
       {{"b", 899}},
       "stay out: it lags too far behind the last leader",
       100},
      {.when = "b is beyond --max-lag, and an operator forces it",
       .machines = {{"b", 10}},
       .verdict = "lead",
       .max_lag = 100,
       .given = Signal{.by_operator = true, .entry = "b", .force = true}},
      {"b has not followed a",
       {{.name = "b", .position = 1000, .in_sync = false}},
       "stay out: it is not in sync with the last leader",
       100},
      {"b's position cannot be read",
       {{.name = "b", .position = 1000, .reading_fails = true}},
       "stay out: its position cannot be read",
       100},
      {"b's position is from before the end of the term",
       {{.name = "b", .position = 990, .is_fresh = false}},
       "wait: it reads its position again",
       100},
      {.when = "b's reading has hung for a TTL",
       .machines = {{.name = "b", .position = 990, .is_fresh = false}, {"c", 980}},
       .verdict = "stay out: its position cannot be read",
       .max_lag = 100,
       .waited = 10s},
      {"c's position is from before the end of the term",
       {{"b", 990}, {.name = "c", .position = 980, .is_fresh = false}},
       "wait: it waits for the position of c",
       100},
      {.when = "c has not reported its position for a TTL",
       .machines = {{"b", 990}, {.name = "c", .position = 980, .is_fresh = false}},
       .verdict = "lead",
       .max_lag = 100,
       .waited = 10s},
      {"c is too busy to answer its check or to read its position",
       {{"b", 990}, {.name = "c", .position = 980, .is = Is::unhealthy, .reading_fails = true}},
       "wait: it waits for the position of c",
       100},
      {"c is ahead, but unhealthy",
       {{"b", 980}, {"c", 990, Is::unhealthy}},
       "wait: it waits for an unhealthy candidate that has more data: c",
       100},
      {.when = "c is ahead, and has been unhealthy for a TTL",
       .machines = {{"b", 980}, {"c", 990, Is::unhealthy}},
       .verdict = "lead",
       .max_lag = 100,
       .waited = 10s},
      {"c is unhealthy, and not ahead", {{"b", 990}, {"c", 990, Is::unhealthy}}, "lead", 100},
      {"a is unhealthy, and its position cannot be read",
       {{"b", 990}, {.name = "a", .position = 1000, .is = Is::unhealthy, .reading_fails = true}},
       "lead",
       100},
      {"a is ahead but unhealthy, and all replicas have reported",
       {{"b", 990}, {"c", 980}, {"a", 1000, Is::unhealthy}},
       "lead",
       100},
      {"a is ahead but unhealthy, and the replica c is absent",
       {{"b", 990}, {"c", 980, Is::absent}, {"a", 1000, Is::unhealthy}},
       "wait: it waits for an unhealthy candidate that has more data: a",
       100},

      {"c is ahead, and about to campaign",
       {{"b", 980}, {"c", 990, Is::entering}},
       "wait: a better candidate is about to campaign: c",
       100},
      {"c is ahead, and has not published yet that it never leads",
       {{"b", 980}, {.name = "c", .position = 990, .is = Is::entering, .never_leads = true}},
       "lead",
       100},

      // --copies 2
      {"a is dead, and both replicas have reported",
       {{"b", 990}, {"c", 980}, {"a", 1000, Is::absent}},
       "lead",
       kAnyLag,
       2},
      {.when = "a has crashed, and both replicas have just started and reported",
       .machines = {{.name = "b", .position = 990, .has_just_started = true},
                    {.name = "c", .position = 980, .has_just_started = true},
                    {"a", 1000, Is::absent}},
       .verdict = "lead",
       .max_lag = kAnyLag,
       .copies = 2,
       .leader_crashed = true},
      {"a is dead, and c is ahead",
       {{"b", 980}, {"c", 990}, {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {"a and c are dead",
       {{"b", 1000}, {"c", 980, Is::absent}, {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {.when = "a and c are dead, and an operator forces b",
       .machines = {{"b", 990}, {"c", 980, Is::absent}, {"a", 1000, Is::absent}},
       .verdict = "lead",
       .max_lag = kAnyLag,
       .copies = 2,
       .given = Signal{.by_operator = true, .entry = "b", .force = true}},
      {"a is dead, and so is c, which has never replicated a",
       {{"b", 990},
        {.name = "c", .position = 5, .is = Is::absent, .in_sync = false, .follows_a = false},
        {"a", 1000, Is::absent}},
       "lead",
       kAnyLag,
       2},
      {"a is dead, and c still replicates it",
       {{"b", 990}, {.name = "c", .position = 980, .is_detached = false}, {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {"a is dead, and b still replicates it",
       {{.name = "b", .position = 990, .is_detached = false}, {"c", 980}, {"a", 1000, Is::absent}},
       "stay out: it has yet to detach from the last leader, and to read its position",
       kAnyLag,
       2},
      {"a is dead, and c has restarted empty",
       {{"b", 990}, {.name = "c", .position = 0, .had = 980}, {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {"a is dead, and c is making its first copy",
       {{"b", 990},
        {.name = "c",
         .position = std::nullopt,
         .is = Is::unhealthy,
         .in_sync = false,
         .reading_fails = true},
        {"a", 1000, Is::absent}},
       "lead",
       kAnyLag,
       2},
      {"a is dead, and only c, which never leads, is ahead",
       {{"b", 980},
        {.name = "c", .position = 990, .is = Is::entering, .never_leads = true},
        {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {"a is ahead but unhealthy, with writes that no replica has acknowledged",
       {{"b", 990}, {"c", 990}, {"a", 1000, Is::unhealthy}},
       "lead",
       kAnyLag,
       2},

      // Only some candidates have --copies 2, and a is dead.
      {"c lacks the flag, and is behind",
       {{.name = "b", .position = 990, .is_detached = false},
        {.name = "c", .position = 980, .has_flags = false},
        {"a", 1000, Is::absent}},
       "lead",
       kAnyLag,
       2},
      {"c lacks the flag and is behind, and neither has followed a",
       {{.name = "b", .position = 990, .in_sync = false},
        {.name = "c", .position = 980, .in_sync = false, .has_flags = false},
        {"a", 1000, Is::absent}},
       "lead",
       kAnyLag,
       2},
      {"c lacks the flag, and is ahead",
       {{"b", 980}, {.name = "c", .position = 990, .has_flags = false}, {"a", 1000, Is::absent}},
       "pass: it passes the turn to c",
       kAnyLag,
       2},
      {"c lacks the flag, and has not reported",
       {{"b", 990},
        {.name = "c", .position = 980, .is_fresh = false, .has_flags = false},
        {"a", 1000, Is::absent}},
       "wait: it waits for the position of c",
       kAnyLag,
       2,
       1h},
      {"c lacks the flag, and waits for a",
       {{"b", 990},
        {.name = "c",
         .position = 980,
         .is = Is::entering,
         .has_flags = false,
         .held_for = Reason::better_absent},
        {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {"c lacks the flag, and is dead",
       {{"b", 990},
        {.name = "c", .position = 980, .is = Is::absent, .has_flags = false},
        {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {"c lacks the flag, and is unhealthy",
       {{"b", 990},
        {.name = "c", .position = 980, .is = Is::unhealthy, .has_flags = false},
        {"a", 1000, Is::absent}},
       "stay out: it may lack acknowledged writes that are only on a and c",
       kAnyLag,
       2},
      {"b lacks the flag, and has not read its position",
       {{.name = "b", .position = 980, .is_fresh = false, .has_flags = false}, {"c", 990}},
       "wait: it reads its position again",
       kAnyLag,
       2},
      {"b lacks the flag, and c has not reported",
       {{.name = "b", .position = 990, .has_flags = false},
        {.name = "c", .position = 980, .is_fresh = false}},
       "wait: it waits for the position of c",
       kAnyLag,
       2},
      {"b lacks the flag, and c, which is ahead, has stayed out so far",
       {{.name = "b", .position = 980, .has_flags = false},
        {.name = "c", .position = 990, .is = Is::entering, .held_for = Reason::may_lack_writes}},
       "wait: a better candidate is about to campaign: c",
       kAnyLag,
       2,
       9s},
      {"b lacks the flag, and c, which is ahead, has stayed out for a TTL",
       {{.name = "b", .position = 980, .has_flags = false},
        {.name = "c", .position = 990, .is = Is::entering, .held_for = Reason::may_lack_writes}},
       "lead",
       kAnyLag,
       2,
       10s},

      // After an outage or a cold start.
      {"c is ahead but absent, and b has been running",
       {{"b", 980}, {"c", 990, Is::absent}},
       "lead"},
      {"c is ahead but absent, and b has just started",
       {{.name = "b", .position = 980, .has_just_started = true}, {"c", 990, Is::absent}},
       "stay out: it waits for a better candidate: c"},
      {"b's service is silent, and c, which is ahead, has just started and is not ready",
       {{.name = "b", .position = 980, .reading_fails = true},
        {.name = "c", .position = 990, .is = Is::unhealthy, .has_just_started = true}},
       "stay out: it waits for a better candidate: c"},
      {.when = "b's service is silent, and c has not become ready in two TTLs",
       .machines = {{.name = "b", .position = 980, .reading_fails = true},
                    {.name = "c", .position = 990, .is = Is::unhealthy, .has_just_started = true}},
       .verdict = "lead",
       .waited = 20s},
      {"c is behind and absent, and b has just started",
       {{.name = "b", .position = 990, .has_just_started = true}, {"c", 980, Is::absent}},
       "lead"},
      {.when = "a has crashed, and may have written more than the cluster knows",
       .machines = {{.name = "b", .position = 1000, .has_just_started = true},
                    {"a", 1000, Is::absent}},
       .verdict = "stay out: it waits for a better candidate: a",
       .max_lag = 100,
       .leader_crashed = true},
      {"all have just started, and b is the best",
       {{.name = "b", .position = 1000, .has_just_started = true},
        {.name = "a", .position = 1000, .has_just_started = true}},
       "lead",
       100},
      {.when = "the cluster remembers no leader",
       .machines = {{.name = "b", .position = 0, .has_just_started = true}},
       .verdict = "stay out: it waits for a better candidate: the cluster remembers no leader, so "
                  "for one TTL it allows for a wiped store",
       .max_lag = 100,
       .is_first_term = true},
  };
  return all;
}

Entry entry_of(const Machine& machine, const Row& row) {
  Entry entry{.process = {.label = machine.name, .host = ""},
              .settings = {.rank_changes = true},
              .candidate = machine.name};
  entry.key = machine.name;
  entry.settings.must_follow = true;
  entry.settings.never_leads = machine.never_leads;
  entry.notes.cannot_demote = machine.cannot_demote;
  entry.max_lag = row.max_lag;
  entry.position = machine.position;
  entry.reading.is_missing = machine.reading_fails;
  entry.rank = machine.reading_fails ? Rank() : machine.position;
  entry.in_first_ttl = machine.has_just_started;
  entry.synced = machine.in_sync ? kLastTerm : 0;
  entry.reading.after_term = machine.is_fresh && machine.is != Is::absent ? kLastTerm : 0;
  entry.copies = row.copies;
  entry.upstreams = {machine.follows_a ? "a" : "another"};
  entry.follower.is_detached = machine.is_detached && machine.is != Is::absent;
  entry.highest_position = machine.had;
  entry.provenance.history = machine.history;
  entry.notes.is_loading = machine.is_loading;
  if (machine.is == Is::unhealthy) entry.set_reason(Reason::unhealthy);
  if (machine.held_for != Reason::none) entry.set_reason(machine.held_for);
  if (!machine.has_flags) {
    entry.max_lag.reset();
    entry.copies = 0;
    entry.upstreams.clear();
    entry.follower.is_detached = false;
  }
  return entry;
}

Snapshot election_of(const Row& row) {
  Snapshot snapshot{.given = row.given};
  if (row.is_paused) snapshot.history.pause.emplace();
  if (!row.is_first_term) {
    Term& term = snapshot.history.terms.emplace_back();
    term.id = term.ended_ms = kLastTerm;
    term.candidate = term.leader = row.last_leader;
    term.promoted = true;
    term.demoted = !row.leader_crashed;
    term.position = kLastLeadersPosition;
    term.chosen_at = 0;
  }
  for (const Machine& machine : row.machines) {
    const Entry entry = snapshot.records[machine.name] = entry_of(machine, row);
    if (machine.is == Is::queued) {
      snapshot.queue.push_back(
          {.kv = {.key = machine.name, .value = machine.name}, .entry = entry});
    } else if (machine.is != Is::absent) {
      snapshot.ineligible.push_back(entry);
    }
  }
  return snapshot;
}

std::string verdict_of_b(const Row& row, const Snapshot& snapshot) {
  const Entry own = with_copies_in_force(&snapshot, snapshot.records.at("b"));
  const Verdict verdict = decide(
      {.snapshot = &snapshot,
       .history = snapshot.history,
       .records = snapshot.records,
       .own = own,
       .stage = snapshot.is_head("b") ? Situation::Stage::choosing : Situation::Stage::campaigning,
       .queue_key = snapshot.find("b") != nullptr ? "b" : "",
       .is_behind = row.max_lag && !row.is_first_term &&
                    lag_of(own.position.value_or(0), kLastLeadersPosition) > row.max_lag,
       .is_reading_overdue = row.waited >= 10s && !has_fresh_position(snapshot.history, own),
       .position_at_promotion = row.promoted_at,
       .clearance = {row.failsafe},
       .now = Instant{} + row.waited,
       .answered_at = Instant{} - row.machines.front().silent_for});
  const char* const kinds[] = {"stay out: ", "wait: ", "pass: ", "lead"};
  return kinds[static_cast<int>(verdict.kind)] + verdict.sentence();
}

TEST(Verdict, FollowsTheTable) {
  for (const Row& row : rows())
    EXPECT_EQ(verdict_of_b(row, election_of(row)), row.verdict) << "when " << row.when;
}

// a leads in the terms 1 and 3. Term 2 begins at position 1000, and its promotion is not recorded.
// b has last synced in term 1. Some more promotions of c fail, before term 3 or after it.
TEST(Verdict, WhoMayHaveWritesOfAnUnrecordedPromotionMustSyncAgain) {
  struct Case {
    const char* winner;
    Rank position;
    std::vector<std::string> upstreams;
    const char* verdict;
  };
  const char* const out = "stay out: it is not in sync with the last leader";
  const Case cases[] = {{"b", 1085, {"a"}, out},
                        {"w", 1085, {"a", "w"}, out},
                        {"b", 1000, {"a"}, "lead"},
                        {"w", 1085, {"a"}, "lead"},
                        {"a", 1085, {"a"}, "lead"}};
  for (const Case& each : cases) {
    for (const auto& [before, after] : {std::pair{0, 0}, {30, 0}, {0, 30}}) {
      const Row row{
          .when = "",
          .machines = {{"b", each.position}, {"c", 990, Is::unhealthy}, {"a", 1066, Is::absent}},
          .verdict = "",
          .max_lag = kAnyLag,
          .copies = 2};
      Snapshot snapshot = election_of(row);
      Term term = std::exchange(snapshot.history.terms, {}).front();
      term.chosen_at = kLastLeadersPosition;
      const auto add = [&](TermId id, const char* winner, bool is_promoted) {
        term.id = id;
        term.candidate = winner;
        term.promoted = is_promoted;
        snapshot.history.terms.push_back(term);
        snapshot.history.trim();
      };
      add(1, "a", true);
      add(2, each.winner, false);
      for (int i = 0; i < before; ++i) add(100 + i, "c", false);
      add(kLastTerm, "a", true);
      for (int i = 0; i < after; ++i) add(100 + i, "c", false);
      EXPECT_LE(snapshot.history.terms.size(), History::kTermsMax + 4);
      for (auto& [name, record] : snapshot.records) record.reading.after_term = term.id;
      snapshot.records.at("b").synced = 1;
      snapshot.records.at("b").upstreams = each.upstreams;
      for (Place& place : snapshot.queue) place.entry = snapshot.records.at(place.kv.key);
      EXPECT_EQ(verdict_of_b(row, snapshot), each.verdict)
          << "case " << &each - cases << ", " << before << " before, " << after << " after";
    }
  }
}

// Release 0.3 stores these sentences without a code, and compares them letter by letter.
TEST(Reasons, TheSentencesOfEarlierReleasesAreWrittenAndUnderstood) {
  const std::pair<Reason, std::string> sentences[] = {
      {Reason::demotion_fails, "its demotion fails"},
      {Reason::demotes_leftover, "it finishes an earlier demotion"},
      {Reason::unhealthy, "not healthy"},
      {Reason::priority_unknown, "its priority is not known yet"},
      {Reason::ending, "it is ending"},
      {Reason::never_leads, "it never leads"},
      {Reason::paused, "the election is paused"},
      {Reason::disputed,
       "the last leader was chosen in a wiped or restored store and lacked data, so only --force "
       "can choose the next"},
      {Reason::out_of_sync, "it is not in sync with the last leader"},
      {Reason::no_position, "its position cannot be read"},
      {Reason::behind, "it lags too far behind the last leader"},
      {Reason::better_absent, "it waits for a better candidate: c"},
      {Reason::store_may_be_wiped,
       "it waits for a better candidate: the cluster remembers no leader, so for one TTL it allows "
       "for a wiped store"}};
  for (const auto& [reason, sentence] : sentences) {
    Entry entry;
    entry.set_reason(reason, "c");
    EXPECT_EQ(session::Fields::of(entry.encode()).text("hindrance"), sentence);
    EXPECT_EQ(Entry::decode(entry.encode()).value().reason, reason) << sentence;
    const std::string without_code = Entry().encode() + "hindrance=" + sentence + "\n";
    EXPECT_EQ(Entry::decode(without_code).value().reason, reason) << sentence;
  }
}

TEST(Reasons, AReasonOfALaterReleaseKeepsItsCandidateOut) {
  const Entry entry = Entry::decode(Entry().encode() + "hindrance=it is new\nreason=new\n").value();
  EXPECT_EQ(entry.reason, Reason::unknown);
  EXPECT_EQ(entry.reason_text, "it is new");
  EXPECT_FALSE(can_lead(Snapshot(), entry, When::after_pause));
}

TEST(StoredValues, AnEntryIsWrittenBackAsItWasRead) {
  const std::string process = HolderInfo().encode();
  for (const char* fields : {"across_terms=1\n",
                             "awaits_successor=1\n",
                             "carries_term=1\n",
                             "changing=1\n",
                             "detached=1\n",
                             "follow_fails=1\n",
                             "follow_fails=1\nfollow_runs=1\n",
                             "follow_runs=1\n",
                             "has_let_go=1\n",
                             "keeps_up=1\n",
                             "may_pause=1\n",
                             "must_follow=1\n",
                             "never_leads=1\n",
                             "new=1\n",
                             "outdated=1\n",
                             "pacing=1\n",
                             "preempts=1\n",
                             "renumbered=1\n",
                             "restored=1\n",
                             "unread=1\n",
                             "yields_to_drain=1\n"}) {
    EXPECT_EQ(Entry::decode(process + fields).value().encode(), process + fields);
  }
}

TEST(StoredValues, TheEndOfATermKeepsItsWord) {
  using enum TermEnd;
  const std::vector<std::pair<TermEnd, std::string>> words{{none, ""},
                                                           {hand_over, "hand-over"},
                                                           {preempted, "preempted"},
                                                           {quit, "quit"},
                                                           {unhealthy, "unhealthy"},
                                                           {promotion_failed, "promotion-failed"},
                                                           {cut_off, "cut-off"},
                                                           {lost, "lost"},
                                                           {withdrawn, "withdrawn"},
                                                           {re_elected, "re-elected"},
                                                           {unrecorded, "unknown"}};
  History known;
  Term& term = known.terms.emplace_back();
  for (const auto& [end, word] : words) {
    term.set_why_ended(end);
    EXPECT_EQ(term.reason, word);
    EXPECT_EQ(term.why_ended(), end);
  }
  term.ended_ms = 1;
  term.set_why_ended(lost);
  History merged = known;
  term.reason = "of-a-later-release";
  merged.merge(known);
  const Term read = History::decode(merged.put("key").value).terms.at(0);
  EXPECT_EQ(read.why_ended(), other);
  EXPECT_EQ(read.reason, "of-a-later-release");
}

TEST(StoredValues, TheOutcomeOfARequestKeepsItsWord) {
  using enum RequestOutcome;
  const std::vector<std::pair<RequestOutcome, std::string>> words{
      {pending, ""},
      {refused, "outcome=refused\n"},
      {cancelled, "outcome=cancelled\n"},
      {behind, "outcome=behind\n"},
      {other, "outcome=of-a-later-release\n"}};
  for (const auto& [outcome, field] : words) {
    const Signal request = Signal::decode("key=a\n" + field).value();
    EXPECT_EQ(request.outcome(), outcome);
    EXPECT_EQ(request.encode(), "key=a\n" + field);
  }
}

TEST(Reasons, EachHasItsOwnCode) {
  for (int number = 1; number <= static_cast<int>(Reason::unknown); ++number) {
    const auto reason = static_cast<Reason>(number);
    EXPECT_EQ(stored_reason(code_of(reason), ""), reason);
  }
}

}  // namespace
}  // namespace conclave::election
