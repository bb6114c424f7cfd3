#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/election/standing/entries.h"
#include "conclave/session/summary.h"

namespace conclave {

struct ElectionRecord {
  struct Term {
    std::string value{};
    std::string key{};
    std::int64_t fence = 0;
    std::int64_t began_ms = 0;
    std::int64_t ended_ms = 0;
  };
  ElectionStatus status{};
  std::deque<Term> terms{};  // that this process has seen, the oldest first
  std::int64_t vacant_since_ms = 0;

  bool has_leader() const { return !status.candidates.empty() && status.leader_acts; }

  // Takes the newest status, and notes whether a term has begun or ended.
  void update(ElectionStatus newest, std::int64_t now_ms) {
    constexpr std::size_t kTermsMax = 50;
    constexpr std::size_t kValueBytesMax = 200;
    status = std::move(newest);
    const Contender* leader = has_leader() ? &status.candidates.front().contender : nullptr;
    if (!terms.empty() && terms.back().ended_ms == 0) {
      const Term& last = terms.back();
      if (leader != nullptr && leader->key == last.key && leader->fence.revision == last.fence)
        return;
      terms.back().ended_ms = now_ms;
    }
    if (leader == nullptr) {
      if (vacant_since_ms == 0) vacant_since_ms = now_ms;
      return;
    }
    vacant_since_ms = 0;
    // A leader that campaigns with another client has not noted when its term began.
    const std::int64_t began_ms =
        terms.empty() && leader->age ? now_ms - leader->age->count() : now_ms;
    terms.push_back(
        {leader->value.substr(0, kValueBytesMax), leader->key, leader->fence.revision, began_ms});
    if (terms.size() > kTermsMax) terms.pop_front();
  }
};

inline summary::Summary summarize(ElectionRecord election) {
  const ElectionStatus& status = election.status;
  summary::Summary out{.gauges = {election.has_leader() ? 1 : 0}};
  if (election.has_leader()) {
    const Contender& leader = status.candidates.front().contender;
    out.line = {"led by ", summary::Name{leader.value},
                summary::Age{leader.age ? election.terms.back().began_ms : 0},
                summary::Count{std::ssize(status.candidates) - 1, "standing by"},
                summary::Count{std::ssize(status.aside), "not standing"}};
    out.fields = {{"leader", leader.value}, {"fence", leader.fence.revision}};
  } else {
    std::string why =
        status.aside.empty() ? "there is no candidate" : "no candidate is fit to stand";
    if (!status.candidates.empty()) {
      why = status.candidates.front().contender.value + " is not promoted yet";
    }
    out.line = {"no leader"};
    out.fields = {{"leader", std::monostate()}, {"fence", 0}};
    out.problem("no_leader", "has no leader: " + why, election.vacant_since_ms);
  }
  out.fields.push_back({"candidates", std::ssize(status.candidates)});
  out.fields.push_back({"not_standing", std::ssize(status.aside)});
  out.state = std::move(election);
  return out;
}

inline constexpr summary::Gauge kElectionGauges[] = {
    {"conclave_election_has_leader", "1 while a leader acts."}};

inline constexpr summary::Recipe kElectionRecipe{.plural = "elections",
                                                 .root = election::kElectionsRoot,
                                                 .prefixes_of =
                                                     [](std::string_view name) {
                                                       const election::Keys keys(name);
                                                       return std::vector{keys.queue, keys.root};
                                                     },
                                                 .gauges = kElectionGauges};

}  // namespace conclave
