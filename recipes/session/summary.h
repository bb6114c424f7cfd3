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

// The types with which a recipe (locks, semaphores and so on) describes its state. Each recipe does
// so in its own summary.h. That file is all that `conclave status`, the web console's overview and
// metrics, shell completion and the hints about missing permissions know about the recipe.
//
// Times are in milliseconds since 1970, and 0 means that the time is not set.
namespace conclave::summary {

// The parts of a status line. Times are formatted only for display, so a summary does not go stale.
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

// A member of a JSON object, whose value may be a list of further objects.
struct Field {
  using Objects = std::vector<std::vector<Field>>;
  std::string_view name;
  std::variant<std::monostate, bool, std::int64_t, std::string, Objects> value;
};

// The origins of a problem, such as hosts or causes, each with a level of severity. A silenced
// problem counts again with a new origin or a higher level, so an improvement must bring neither.
using Extent = std::map<std::string, std::int64_t>;

// Something that an operator should know about.
struct Finding {
  bool is_problem = true;  // false for a state that an operator has requested, or that is harmless
  std::string kind{};      // a fixed word for scripts, such as "overdue" or "no_leader"
  std::string text{};      // the message for people, without the item's name
  std::int64_t since_ms = 0;
  // What tells apart the problems of one item that share this kind: for example all hosts that have
  // failed, although `text` names only the first. A subject that is affected twice is listed twice.
  // The silences of release 0.9 go by these alone, so a kind's subjects must never change.
  std::vector<std::string> subjects{};
  Extent extent{};  // what a silence covers; empty: the subjects
  // If `extent` is a sample: the revisions at which its origins began. A silence covers older ones.
  std::map<std::string, std::int64_t> began_at{};
};

// The state of one item, such as one lock or one rollout.
struct Summary {
  std::vector<Phrase> line{};
  std::vector<Field> fields{};         // for `conclave status -w json`
  std::vector<std::int64_t> gauges{};  // in the order of Recipe::gauges
  std::vector<Finding> findings{};
  // The next time at which the summary may change although no key does, such as a deadline.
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
  // These add to the finding that was added last. A subject is an origin too.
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

// Returns text such as "web-3 is overdue" or "web-3 and 2 more are overdue".
inline std::string first_and_more(const std::string& first, std::int64_t count, const char* of_one,
                                  const char* of_many) {
  if (count == 1) return first + " " + of_one;
  return first + " and " + std::to_string(count - 1) + " more " + of_many;
}

// A metric for Prometheus, with one value for each item.
struct Gauge {
  const char* name;
  const char* help;
};

struct Recipe {
  std::string_view plural;  // such as "semaphores"
  // The prefix of all this recipe's keys, before the item's name. Empty if keys can be anywhere.
  std::string_view root;
  // Returns the prefixes that a user of the item needs to read and write, the main prefix first.
  std::vector<std::string> (*prefixes_of)(std::string_view name);
  std::span<const Gauge> gauges{};
  // Reads one item. `earlier` is its previous summary, or null. Returns not_found if the item does
  // not exist, and another error if its keys cannot be decoded. Leave this pointer null if the web
  // console needs more state between reads than a Summary holds.
  Result<Summary> (*read)(Store& store, const std::string& name, const Summary* earlier,
                          std::int64_t now_ms) = nullptr;
  // Lists the names of all items. Leave it null if that is no cheaper than reading all items.
  Result<std::vector<std::string>> (*names)(Store& store) = nullptr;
  // The sub-prefix under which an item stores the user's own data. The web console skips it.
  std::string_view data_folder{};
  // An item may have millions of keys. The console then keeps none of them, and calls `read` on the
  // real store every few seconds.
  bool is_polled = false;
};

}  // namespace conclave::summary
