#pragma once

#include <any>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

// The terms in which a recipe describes itself, in the file summary.h of its folder. That file is
// all that `conclave status`, the console's overview and metrics, shell completion and the hints
// about missing rights know of the recipe.
//
// Times are milliseconds since 1970, and 0 means that there is none.
namespace conclave::summary {

// The parts of a line for people. Times stay numbers, so a summary does not change as time passes.
struct Name {
  std::string text;  // chosen by a user, so it may be shortened
};
struct Age {
  std::int64_t since_ms;  // ", 5 min"
};
struct Expiry {
  std::int64_t at_ms;  // ", expires in 5 min"
};
struct Count {
  std::int64_t number;  // ", 3 waiting"; nothing for 0
  std::string_view what;
};
using Phrase = std::variant<std::string, Name, Age, Expiry, Count, Contender>;

// A member of a JSON object, whose value may be a list of further objects.
struct Field {
  using Objects = std::vector<std::vector<Field>>;
  std::string_view name;
  std::variant<std::monostate, bool, std::int64_t, std::string, Objects> value;
};

// Something that an operator should know about.
struct Finding {
  bool is_problem = true;  // otherwise a notice: somebody has asked for it, or it does no harm yet
  std::string kind{};      // for programs: "overdue", "no_leader"
  std::string text{};      // for people, without the item's name
  std::int64_t since_ms = 0;
};

// One lock, rollout or other item.
struct Summary {
  std::vector<Phrase> line{};
  std::vector<Field> fields{};         // for `conclave status -w json`
  std::vector<std::int64_t> gauges{};  // in the order of Recipe::gauges
  std::vector<Finding> findings{};
  std::int64_t next_change_ms = 0;  // when it may change although no key does
  std::any state{};                 // what it was made from, for the recipe's own page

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
  void changes_at(std::int64_t time_ms, std::int64_t now_ms) {
    if (time_ms > now_ms && (next_change_ms == 0 || time_ms < next_change_ms)) {
      next_change_ms = time_ms;
    }
  }
};

// "web-3 is overdue", "web-3 and 2 more are overdue"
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
  std::string_view plural;  // "semaphores"
  // The keys of an item begin with this, its encoded name and "/". Empty: they may be anywhere.
  std::string_view root;
  // The prefixes that a user must be allowed to read and write to use an item, the main one first.
  std::vector<std::string> (*prefixes_of)(std::string_view name);
  std::span<const Gauge> gauges{};
  // Reads one item. `earlier` is its last summary, or null. Errors: not_found; any other if its
  // keys cannot be decoded. Null if the console has to keep more than a summary between two reads.
  Result<Summary> (*read)(Store& store, const std::string& name, const Summary* earlier,
                          std::int64_t now_ms) = nullptr;
  // Lists the items' names. Null if that is no cheaper than reading all items.
  Result<std::vector<std::string>> (*names)(Store& store) = nullptr;
  // A key of an item that continues like this holds users' data, and is not read.
  std::string_view data_folder{};
};

}  // namespace conclave::summary
