#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "tests/support/linearizability/linearizability.h"

namespace conclave::test {

// Models one key of an etcd store: it is absent, or has a value and the revision that wrote it.
//
// Caveats: the keys are absent when the history begins. Every request concerns one key and is
// linearizable, and the history has all requests that changed these keys; no leases expire on them.
// Leave out requests that certainly failed, and reads of unknown outcome.
//
// Every operation that returned has the revision of its response header. So the search knows its
// place among the others, and only has to place the operations of unknown outcome. For these, the
// state keeps the lowest revision that they can have had.
struct EtcdKeyModel {
  enum class Kind {
    put,
    get,
    compare_and_put,  // puts if the key's mod_revision is `compare_revision` (0: absent), else gets
    erase,
  };
  struct Args {
    std::string value;                  // put, compare_and_put
    std::int64_t compare_revision = 0;  // compare_and_put
    bool operator==(const Args&) const = default;
  };
  struct Found {
    std::string value;
    std::int64_t mod_revision = 0;
    bool operator==(const Found&) const = default;
  };
  struct Result {
    std::int64_t revision = 0;   // of the response header
    std::optional<Found> found;  // get, failed compare_and_put; empty if the key was absent
    bool succeeded = false;      // compare_and_put
    std::int64_t deleted = 0;    // erase
  };
  struct State {
    bool exists = false;
    std::string value;
    std::int64_t mod_revision = 0;    // 0: absent, or put by an operation of unknown outcome
    std::int64_t least_revision = 1;  // the store's revision is at least this; 1 in an empty store
  };

  static State initial() { return {}; }
  static std::optional<State> step(const State& state, const Operation<EtcdKeyModel>& operation);
  static std::optional<std::int64_t> rank(const Operation<EtcdKeyModel>& operation);
  static bool can_never_take_effect(const State& state, const Operation<EtcdKeyModel>& operation);
  static bool matters(const Operation<EtcdKeyModel>& unknown, const Operation<EtcdKeyModel>& next);
  static bool covers(const State& a, const State& b);
  static std::size_t hash(const State& state);
  static std::string describe_operation(const Operation<EtcdKeyModel>& operation);
  static std::string describe_state(const State& state);
};

using EtcdOperation = Operation<EtcdKeyModel>;

// Whether the operation returned and made a revision.
bool is_acknowledged_write(const EtcdOperation& operation);

// Checks the revisions of a whole history, over all keys, without a search (n log n):
// - a revision is made by one operation, and has one key and value wherever it is read;
// - revisions follow real time: an operation that was called after an operation returned has no
//   lower revision, and a write has a higher one;
// - a read sees the result of the acknowledged writes at its revision, unless there is an operation
//   of unknown outcome that could have made what it saw. The excerpt of such a violation is the
//   operation and the one that it contradicts.
Verdict check_revisions(std::span<const EtcdOperation> history);

// Checks everything: first the revisions, then each key by search, which is faster after the first
// check has passed.
Verdict check_etcd_history(std::span<const EtcdOperation> history, SearchLimits limits = {});

}  // namespace conclave::test
