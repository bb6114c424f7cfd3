#include "conclave/failover/stored/history.h"

#include <algorithm>
#include <array>
#include <limits>
#include <set>
#include <tuple>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/session/fields.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

using session::FieldCodec;

constexpr std::array<std::string_view, 11> kTermEndWords{
    "",        "hand-over", "preempted", "quit",       "unhealthy", "promotion-failed",
    "cut-off", "lost",      "withdrawn", "re-elected", "unknown"};
static_assert(kTermEndWords.size() == static_cast<std::size_t>(TermEnd::other));

void describe(FieldCodec codec, Pause& pause) {
  codec.always_unbounded("since_ms", pause.since_ms);
  codec.if_set("key", pause.key);
  codec.if_set_unbounded("lease", pause.lease);
  codec.if_set("resuming", pause.resuming);
  codec.if_set("spares_restore", pause.spares_restore);
}

void describe(FieldCodec codec, Term& term) {
  codec.always_unbounded("id", term.id);
  codec.always("leader", term.leader);
  codec.always_unbounded("fence", term.fence.revision);
  codec.always_unbounded("began_ms", term.began_ms);
  codec.if_set("host", term.host);
  codec.if_set("candidate", term.candidate);
  codec.if_set_unbounded("ended_ms", term.ended_ms);
  codec.if_set("reason", term.reason);
  codec.if_set("promoted", term.promoted);
  codec.if_set("demoted", term.demoted);
  codec.if_set_unbounded("position", term.position);
  codec.if_set_unbounded("chosen_at", term.chosen_at);
  codec.if_set("disputed", term.is_disputed);
  codec.if_set("had_more_holders", term.had_more_holders);
  codec.if_set("new_history", term.new_history);
  term.renumbering.describe(codec);
}

std::string term_prefix(std::size_t index) {
  return (index < 10 ? "term.0" : "term.") + std::to_string(index) + ".";
}

// Merges `known` into `term`. Each field only moves one way, so all candidates' copies converge.
void add_knowledge(Term& term, const Term& known) {
  term.promoted = term.promoted || known.promoted;
  term.demoted = term.demoted || known.demoted;
  term.is_disputed = term.is_disputed || known.is_disputed;
  term.had_more_holders = term.had_more_holders || known.had_more_holders;
  // Normally keep the higher replication position. If the service reset its offsets in this term
  // and only one of `term` and `known` records that, keep the position from after the reset.
  if (term.new_history.empty() == known.new_history.empty()) {
    term.position = std::max(term.position, known.position);
  } else if (term.new_history.empty()) {
    term.new_history = known.new_history;
    term.position = known.position;
  }
  // Keep the newer history id. Also fill in the details that release 0.5 did not store.
  if (known.renumbering.had_name(term.new_history)) {
    term.new_history = known.new_history;
    term.renumbering = known.renumbering;
  } else if (term.new_history == known.new_history && !term.renumbering.first_position) {
    term.renumbering = known.renumbering;
  }
  if (!known.has_ended()) return;
  if (!term.has_ended()) term.ended_ms = known.ended_ms;
  if (term.why_ended() == TermEnd::none || term.why_ended() == TermEnd::lost)
    term.reason = known.reason;
}

}  // namespace

bool Renumbering::had_name(const std::string& name) const {
  return std::ranges::contains(earlier_names, name);
}

void Renumbering::describe(FieldCodec& codec) {
  codec.if_set("earlier_names", earlier_names);
  codec.if_set("old_history", old_history);
  codec.if_set_unbounded("old_position", old_position);
  codec.if_set_unbounded("first_position", first_position);
}

TermEnd Term::why_ended() const {
  return static_cast<TermEnd>(std::ranges::find(kTermEndWords, reason) - kTermEndWords.begin());
}

void Term::set_why_ended(TermEnd end) {
  reason = kTermEndWords.at(static_cast<std::size_t>(end));
}

TermId term_id(std::string_view key, Fence fence) {
  const bool is_unique = session::has_our_tag(key.substr(0, key.rfind('/') + 1), key);
  const std::string text = std::string(key) + (is_unique ? "" : std::to_string(fence.revision));
  return static_cast<TermId>(digest_of(text) >> 1 | 2);
}

std::string candidate_id(std::string_view value, std::string_view host) {
  return hex(digest_of(std::string(host) + '\n' + std::string(value)));
}

std::int64_t lag_of(std::int64_t position, std::int64_t leader_position) {
  if (position >= leader_position) return 0;
  const std::uint64_t lag =
      static_cast<std::uint64_t>(leader_position) - static_cast<std::uint64_t>(position);
  return static_cast<std::int64_t>(
      std::min<std::uint64_t>(lag, std::numeric_limits<std::int64_t>::max()));
}

Put History::put(const std::string& key) const {
  constexpr auto kWrite = FieldCodec::Direction::write;
  History history = *this;
  session::Fields fields;
  fields.set("serial", serial + 1);
  if (history.pause) describe({fields, kWrite, "pause."}, *history.pause);
  for (std::size_t i = 0; i < terms.size(); ++i) {
    describe({fields, kWrite, term_prefix(i)}, history.terms[i]);
  }
  return {.key = key, .value = fields.encode()};
}

History History::decode(std::string_view value) {
  constexpr auto kRead = FieldCodec::Direction::read;
  History history;
  session::Fields fields = session::Fields::of(value);
  history.serial = std::clamp<std::int64_t>(fields.number("serial").value_or(0), 0,
                                            std::numeric_limits<std::int64_t>::max() / 2);
  if (fields.has("pause.since_ms")) describe({fields, kRead, "pause."}, history.pause.emplace());
  for (std::size_t i = 0; fields.has(term_prefix(i) + "id"); ++i) {
    describe({fields, kRead, term_prefix(i)}, history.terms.emplace_back());
  }
  return history;
}

Term* History::find(TermId id) {
  return const_cast<Term*>(std::as_const(*this).find(id));
}

const Term* History::find(TermId id) const {
  const auto found = std::ranges::find(terms, id, &Term::id);
  return found == terms.end() ? nullptr : &*found;
}

const Term* History::last_promoted(std::size_t skipped) const {
  for (auto term = terms.rbegin(); term != terms.rend(); ++term) {
    if (term->promoted && skipped-- == 0) return &*term;
  }
  return nullptr;
}

const Term* History::last_of(std::string_view candidate) const {
  const auto found = std::ranges::find(terms.rbegin(), terms.rend(), candidate, &Term::candidate);
  return found == terms.rend() ? nullptr : &*found;
}

const Term* History::paused_term() const {
  return pause && !pause->key.empty() ? find(term_id(pause->key)) : nullptr;
}

const Term* History::awaited_term() const {
  return pause && pause->lease == 0 ? paused_term() : nullptr;
}

const Term* History::last_with_position() const {
  for (auto term = terms.rbegin(); term != terms.rend(); ++term) {
    if (term->promoted && term->position) return &*term;
  }
  return nullptr;
}

std::optional<std::int64_t> History::leader_position() const {
  const Term* last = last_with_position();
  return last != nullptr ? last->position : std::nullopt;
}

TermId History::vacant_after() const {
  return !terms.empty() && terms.back().has_ended() ? terms.back().id : 0;
}

bool History::merge(const History& known) {
  const bool went_back = serial < known.serial;
  if (went_back) {
    serial = known.serial;
    pause = known.pause;
  }
  // The store keeps only the newest terms. If its list is full, do not re-add older ones.
  std::size_t first_new = 0;
  bool has_common = false;
  for (std::size_t i = 0; i < known.terms.size(); ++i) {
    if (find(known.terms[i].id) == nullptr) continue;
    has_common = true;
    if (terms.size() >= kTermsMax) first_new = i;
  }
  // If the store has none of the terms that we remember, there are two cases. If the store was
  // restored from a very old backup, our terms are newer than the stored terms. If it was wiped and
  // other candidates have led since, our terms are older. Only the timestamps can tell which.
  const bool is_old_backup = went_back && !has_common && !terms.empty() &&
                             known.terms.size() >= kTermsMax &&
                             terms.back().began_ms < known.terms.front().began_ms;
  auto next = is_old_backup ? terms.end() : terms.begin();
  for (std::size_t i = 0; i < known.terms.size(); ++i) {
    if (const auto same = std::ranges::find(terms, known.terms[i].id, &Term::id);
        same != terms.end()) {
      add_knowledge(*same, known.terms[i]);
      next = same + 1;
    } else if (i >= first_new) {
      next = terms.insert(next, known.terms[i]) + 1;
    }
  }
  return went_back;
}

void History::make_latest(const Term& term) {
  const auto at = terms.begin() + (&term - terms.data());
  std::rotate(at, at + 1, terms.end());
}

void History::trim() {
  if (terms.size() <= kTermsMax) return;
  std::vector<Term> kept;
  // A winner whose promotion is not recorded may still have accepted writes (rules/holders.h). So
  // keep the winner's first term after the last promotion, which records where those writes begin.
  std::set<std::string> winners;
  for (std::size_t i = 0; i < terms.size(); ++i) {
    const Term& term = terms[i];
    const std::size_t age = terms.size() - i;
    const bool is_owed = awaits_demotion(term) && age <= 2 * kTermsMax;
    if (term.promoted) winners.clear();
    const bool is_first_attempt = !term.promoted && !kept.empty() && kept.size() < kTermsMax &&
                                  (last_promoted(1) == nullptr || &term > last_promoted(1)) &&
                                  winners.insert(term.candidate).second;
    if (age <= kTermsMax || is_owed || is_first_attempt || &term == last_promoted() ||
        &term == last_promoted(1) || &term == last_with_position()) {
      kept.push_back(term);
    }
  }
  terms = std::move(kept);
}

bool History::is_stored_as(const History& stored) const {
  const auto facts = [](const Term& term) {
    return std::tie(term.id, term.fence, term.ended_ms, term.reason, term.promoted, term.demoted,
                    term.is_disputed);
  };
  const auto is_same = [&](const Term& one, const Term& other) {
    return facts(one) == facts(other) && (!one.has_ended() || one.position == other.position);
  };
  return serial == stored.serial && pause == stored.pause &&
         std::ranges::equal(terms, stored.terms, is_same);
}

}  // namespace conclave::election
