#pragma once

#include <any>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

// Each recipe (locks, semaphores and so on) has a summary.h that describes its state with these
// types. `conclave status`, the web console's overview and metrics, shell completion and the hints
// about missing permissions all get their data from that description.
//
// Times are in milliseconds since 1970, and 0 means that the time is not set.
namespace conclave::summary {

// The parts of a line of `conclave status`. Times are absolute, so a cached summary stays correct.
struct Name {
  std::string text;  // a name that a user has chosen; the display may shorten it
};
struct Age {
  std::int64_t since_ms;  // shown as ", 5 min"
};
struct Expiry {
  std::int64_t at_ms;  // shown as ", expires in 5 min"
};
struct Count {
  std::int64_t number;  // shown as ", 3 waiting", or omitted if it is 0
  std::string_view what;
};
using Phrase = std::variant<std::string, Name, Age, Expiry, Count, Contender>;

struct Field {
  using Objects = std::vector<std::vector<Field>>;
  std::string_view name;
  std::variant<std::monostate, bool, std::int64_t, std::string, Objects> value;
};

// Maps each origin of a problem, such as a host, to a severity level. If an operator has silenced
// the problem, a new origin or a higher level raises the alert again. So a recipe must not add an
// origin or raise a level when the problem gets better.
using Extent = std::map<std::string, std::int64_t>;

struct Finding {
  bool is_problem = true;  // false for a state that an operator has requested, or that is harmless
  std::string kind{};      // a fixed word for scripts, such as "overdue" or "no_leader"
  std::string text{};      // the message for people, without the item's name
  std::int64_t since_ms = 0;
  // What the problem affects, for example every failed host. List a subject twice if it is affected
  // twice. Never change these strings for an existing `kind`: release 0.9 stored them whenever an
  // operator silenced an alert, and those alerts would fire again if the strings changed.
  std::vector<std::string> subjects{};
  Extent extent{};  // if empty, each string in `subjects` counts as an origin (see Extent)
  // The revision at which each origin in `extent` appeared. Set this if `extent` lists only some of
  // the origins. An origin that was left out may be listed later. It then does not raise a silenced
  // alert again, provided that it appeared before the operator silenced the alert.
  std::map<std::string, std::int64_t> began_at{};
};

// The state of one item, such as one lock or one rollout.
struct Summary {
  std::vector<Phrase> line{};
  std::vector<Field> fields{};         // for `conclave status -w json`
  std::vector<std::int64_t> gauges{};  // in the order of Recipe::gauges
  std::vector<Finding> findings{};
  // The next time at which the summary may change without any write, for example at a deadline.
  std::int64_t next_change_ms = 0;
  std::any state{};  // the full state, for the recipe's page in the console

  template <class State>
  const State& as() const {
    return std::any_cast<const State&>(state);
  }
  void problem(std::string kind, std::string text, std::int64_t since_ms = 0) {
    findings.push_back({true, std::move(kind), std::move(text), since_ms});
  }
  void notice(std::string kind, std::string text, std::int64_t since_ms = 0) {
    findings.push_back({false, std::move(kind), std::move(text), since_ms});
  }
  // These methods add to the latest finding. add_subject() updates both `subjects` and `extent`.
  void add_origin(const std::string& origin, std::int64_t level = 1) {
    findings.back().extent[origin] = level;
  }
  void add_subject(std::string subject) {
    ++findings.back().extent[subject];
    findings.back().subjects.push_back(std::move(subject));
  }
  void changes_at(std::int64_t time_ms, std::int64_t now_ms) {
    if (time_ms > now_ms && (next_change_ms == 0 || time_ms < next_change_ms)) {
      next_change_ms = time_ms;
    }
  }
};

inline std::string first_and_more(const std::string& first, std::int64_t count, const char* of_one,
                                  const char* of_many) {
  if (count == 1) return first + " " + of_one;
  return first + " and " + std::to_string(count - 1) + " more " + of_many;
}

// Describes a Prometheus gauge. Each item, such as a lock or a rollout, gets its own time series.
struct Gauge {
  const char* name;
  const char* help;
};

struct Recipe {
  std::string_view plural;  // such as "semaphores"
  // The common prefix of the recipe's keys, such as "+sem/". The item's name follows the prefix.
  // Locks can have their keys anywhere, so their prefix is empty.
  std::string_view root;
  // Returns the key prefixes for which a user of this item needs permissions, main prefix first.
  std::vector<std::string> (*prefixes_of)(std::string_view name);
  std::span<const Gauge> gauges{};
  // Reads one item. `earlier` is the item's previous summary, or null. Returns not_found if the
  // item does not exist, and another error if its keys cannot be decoded. This pointer is null if
  // the web console has its own reader for the recipe.
  Result<Summary> (*read)(Store& store, const std::string& name, const Summary* earlier,
                          std::int64_t now_ms) = nullptr;
  // Lists the names of all items. Leave this null if listing costs as much as reading every item.
  Result<std::vector<std::string>> (*names)(Store& store) = nullptr;
  // The sub-prefix where an item stores user data. The web console ignores the keys below it.
  std::string_view data_folder{};
  // Set this if an item can have millions of keys. The web console then does not cache the keys,
  // and instead calls `read` on the cluster every few seconds.
  bool is_polled = false;
};

}  // namespace conclave::summary
