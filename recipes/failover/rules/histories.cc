#include "conclave/failover/rules/histories.h"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace conclave::election {
namespace {

// How many former ids of a history are kept. A candidate with an older id counts as out of sync.
constexpr std::size_t kEarlierNamesMax = 8;

}  // namespace

const std::string& history_of(const Term& term, const Entry& entry) {
  return entry.led.term == term.id ? entry.led.history : term.new_history;
}

const Renumbering& renumbering_of(const Term& term, const Entry& entry) {
  return entry.led.term == term.id ? entry.led.renumbering : term.renumbering;
}

bool is_of_other_history(const Term& term, const Entry& entry) {
  const std::string& latest = history_of(term, entry);
  if (latest.empty() || entry.provenance.history.empty()) return false;
  const auto is_leaders = [&](const std::string& name) {
    return name == latest || renumbering_of(term, entry).had_name(name);
  };
  if (is_leaders(entry.provenance.history) || is_leaders(entry.followed_history)) return false;
  return std::ranges::none_of(entry.provenance.former_histories, is_leaders);
}

bool has_old_numbering(const Term& term, const Entry& leader, const Rank& position,
                       const std::string& history) {
  const Renumbering& renumbering = renumbering_of(term, leader);
  if (renumbering.old_history.empty() || position < renumbering.old_position) return false;
  // A service that has restarted during its term may report no history id until it is demoted. A
  // jump in its position then shows that the service is back to the numbering before the promotion.
  if (history.empty()) return leader.position < renumbering.old_position;
  return history == renumbering.old_history;
}

void rename_history(Entry::LedTerm& led, const std::string& name) {
  if (name == led.history) return;
  std::vector<std::string>& earlier = led.renumbering.earlier_names;
  std::erase(earlier, name);
  if (!led.history.empty()) earlier.push_back(led.history);
  if (earlier.size() > kEarlierNamesMax) earlier.erase(earlier.begin());
  led.history = name;
}

}  // namespace conclave::election
