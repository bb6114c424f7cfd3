#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/tasks/entries.h"

namespace conclave::tasks {

// The most tasks that one transaction starts. Each needs 9 of its 128 operations.
constexpr std::size_t kLargestGroup = 13;

// State that all take() calls of one worker share.
struct Hints {
  std::uint64_t head = 0;     // the sequence number at which to look for waiting tasks
  std::uint64_t width = 16;   // how many sequence numbers one read covers
  std::int64_t revision = 0;  // the highest store revision seen
  std::vector<std::uint64_t> group_nonces{};  // one for each take that waits to join a group
  Instant no_groups_until = Instant::min();   // set when the store refuses a group start
  std::optional<Error> outage{};  // why the latest request got no answer, if it got none
};

// A generation of `done/` ends after this many first attempts, or after this time.
struct DoneBounds {
  std::int64_t tasks = 100'000;
  std::chrono::milliseconds age = std::chrono::hours(24);
};

struct SearchResult {
  enum class Kind : std::uint8_t {
    read_again,
    tidy,   // `txn` moves the tasks of dead workers, or forgets old ids
    start,  // `tasks` may start, if the compares of `txn` hold and its operations are carried out
    wait,   // for a change, or for `pause`
    empty,  // no task waits, runs or pauses
  };
  Kind kind = Kind::read_again;
  Txn txn{};
  std::vector<Record> tasks{};
  std::optional<std::chrono::milliseconds> pause{};
};

// Finds out what a worker should do next. etcd counts all keys of a range whatever the limit, so
// the usual read covers only a few waiting tasks, and only the retries that are due.
class Search {
 public:
  Search(Keys keys, Hints& hints, DoneBounds bounds)
      : keys_(std::move(keys)), hints_(hints), bounds_(bounds) {}

  // The caller may append reads of its own.
  Txn request(std::int64_t wall_ms);
  // Takes the answer to the latest request().
  SearchResult read(const TxnResult& answer, std::int64_t wall_ms);

 private:
  SearchResult move_dead_tasks(const TxnResult& answer, std::int64_t wall_ms) const;
  std::optional<SearchResult> forget_old_ids(const GetResult& state) const;
  void move_window(const GetResult& state, const GetResult& waiting, bool has_read_all);
  SearchResult start(std::span<const KeyValue> places, const GetResult& state);
  void raise_head(SearchResult& found, const GetResult& state);

  Keys keys_;
  Hints& hints_;
  DoneBounds bounds_;
  std::uint64_t window_begin_ = 0;
  bool lists_started_ = false;
  bool reads_all_ = false;  // read all retries, and all waiting tasks from window_begin_ on
};

}  // namespace conclave::tasks
