#pragma once

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/linearizability/linearization_search.h"

namespace conclave::test {

// Checks whether a history of concurrent operations is linearizable: as if each operation had taken
// effect at one instant between its call and its return (Herlihy and Wing, 1990).
//
// Caveats: the problem is NP-complete. A history with many concurrent operations whose results
// reveal little about their order may need more than `max_configurations`; the answer is then
// `undecided`, which a test must not take for success. The history must have every operation that
// changed a key, also those of unknown outcome.
//
//   std::vector<Operation<EtcdKeyModel>> history = ...;
//   const Verdict verdict = check_linearizability<EtcdKeyModel>(history);
//   EXPECT_TRUE(verdict.linearizable()) << verdict.text();
//
// Each key is checked separately, since linearizability is local (Horn and Kroening, 2015), so a
// model describes one key. For each key it is the search of Wing and Gong with the memory of Lowe
// (2017); see linearization_search.h.
//
// All functions are pure and run on the caller's thread.

// An operation of a client. `client` only appears in messages.
template <class Model>
struct Operation {
  int client = 0;
  std::string key{};
  std::int64_t call_time_ns = 0;
  // Empty if the outcome is unknown: the operation took effect once at any time after the call, or
  // never, and the result means nothing. Leave out operations that certainly did not happen.
  std::optional<std::int64_t> return_time_ns;
  typename Model::Kind kind{};
  typename Model::Args args{};
  typename Model::Result result{};
};

// The behaviour of one key.
//
// step(): the state after the operation; empty if the operation cannot be next. An operation that
// returned cannot be next if its result would have been another; one of unknown outcome, if it
// would change nothing.
// rank(): the place of an operation in the order, if its result reveals it. Operations with a rank
// take effect in the order of their ranks; those of equal rank may take effect in the order of
// their calls. Empty if nothing is known.
// can_never_take_effect(): whether an operation of unknown outcome can have no effect any more,
// whatever follows. Returning false is always correct; true makes the search shorter.
// matters(unknown, next): whether `next` may need the effect of the unknown operation directly
// before it. If not, the state without that effect is the same or covers the other. Returning true
// is always correct; false makes the search shorter.
// covers(a, b): whether a permits every continuation that b permits. Usually ==.
// hash(): equal for two states if one of them covers the other.
template <class M>
concept LinearizableModel = std::equality_comparable<typename M::Kind> &&
    std::equality_comparable<typename M::Args> &&
    requires(const typename M::State& state, const Operation<M>& operation) {
  { M::initial() } -> std::same_as<typename M::State>;
  { M::step(state, operation) } -> std::same_as<std::optional<typename M::State>>;
  { M::rank(operation) } -> std::same_as<std::optional<std::int64_t>>;
  { M::covers(state, state) } -> std::same_as<bool>;
  { M::hash(state) } -> std::same_as<std::size_t>;
  { M::describe_operation(operation) } -> std::same_as<std::string>;
  { M::describe_state(state) } -> std::same_as<std::string>;
};

// Describes an operation in one line: client, time, operation.
template <LinearizableModel Model>
std::string describe(const Operation<Model>& operation) {
  return "client " + std::to_string(operation.client) + ' ' +
         text_of(Interval{operation.call_time_ns, operation.return_time_ns}) + ' ' +
         Model::describe_operation(operation);
}

struct Verdict {
  enum class Answer { linearizable, not_linearizable, undecided };

  bool linearizable() const { return answer == Answer::linearizable; }
  std::string text() const;  // for a test's failure message

  Answer answer = Answer::linearizable;
  std::string key;                 // a key without a linearization, or undecided
  std::string excerpt;             // the operations around the point where the search got stuck
  std::size_t configurations = 0;  // the number of configurations that were examined
};

struct SearchLimits {
  std::size_t max_configurations = 5'000'000;  // per key; each takes some hundred bytes
};

template <LinearizableModel Model>
Verdict check_linearizability(std::span<const Operation<Model>> history, SearchLimits limits = {});

// Implementation.

// Gives the search access to the operations of one key.
template <LinearizableModel Model>
class KeyHistory {
 public:
  using State = typename Model::State;

  explicit KeyHistory(std::vector<const Operation<Model>*> operations)
      : operations_(std::move(operations)) {}

  std::size_t size() const { return operations_.size(); }
  Interval interval(std::size_t i) const {
    return {operations_[i]->call_time_ns, operations_[i]->return_time_ns};
  }
  std::optional<std::int64_t> rank(std::size_t i) const { return Model::rank(*operations_[i]); }
  bool same_effect(std::size_t a, std::size_t b) const {
    return operations_[a]->kind == operations_[b]->kind &&
           operations_[a]->args == operations_[b]->args;
  }
  State initial() const { return Model::initial(); }
  std::optional<State> step(const State& state, std::size_t i) const {
    return Model::step(state, *operations_[i]);
  }
  bool can_never_take_effect(const State& state, std::size_t i) const {
    return Model::can_never_take_effect(state, *operations_[i]);
  }
  bool matters(std::size_t unknown, std::size_t next) const {
    return Model::matters(*operations_[unknown], *operations_[next]);
  }
  static bool covers(const State& a, const State& b) { return Model::covers(a, b); }
  static std::size_t hash(const State& state) { return Model::hash(state); }
  std::string describe_operation(std::size_t i) const { return describe(*operations_[i]); }
  static std::string describe_state(const State& state) { return Model::describe_state(state); }

 private:
  std::vector<const Operation<Model>*> operations_;
};

inline constexpr std::size_t kFirstBudget = 10'000;  // configurations of each key

template <LinearizableModel Model>
Verdict check_linearizability(std::span<const Operation<Model>> history, SearchLimits limits) {
  std::map<std::string, std::vector<const Operation<Model>*>> by_key;
  for (const Operation<Model>& operation : history) by_key[operation.key].push_back(&operation);
  std::map<std::string, KeyHistory<Model>> undecided;
  for (auto& [key, operations] : by_key) undecided.try_emplace(key, std::move(operations));
  Verdict verdict;
  // Begin with a small budget for each key: a violation in one key decides the result, and is often
  // found quickly even if another key's search is long.
  for (std::size_t budget = std::min(kFirstBudget, limits.max_configurations);; budget *= 10) {
    budget = std::min(budget, limits.max_configurations);
    verdict.answer = Verdict::Answer::linearizable;
    for (auto at = undecided.begin(); at != undecided.end();) {
      LinearizationSearch<KeyHistory<Model>> search(at->second, budget);
      const std::optional<bool> found = search.run();
      verdict.configurations += search.configurations();
      if (found == true) {
        at = undecided.erase(at);
        continue;
      }
      verdict.answer = found ? Verdict::Answer::not_linearizable : Verdict::Answer::undecided;
      verdict.key = at->first;
      verdict.excerpt = search.excerpt();
      if (found) return verdict;
      ++at;
    }
    if (undecided.empty() || budget == limits.max_configurations) return verdict;
  }
}

}  // namespace conclave::test
