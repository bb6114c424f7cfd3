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
#include "conclave/tasks/restraint.h"

namespace conclave::tasks {

// The most tasks that one transaction can start: it may have 128 operations, and a task needs 9.
constexpr std::size_t kGroupMax = 13;

// State that all take() calls of one worker share. In a "group start", one call starts tasks for
// several waiting calls in a single transaction.
struct Hints {
  std::uint64_t head = 0;     // the sequence number at which to look for waiting tasks
  std::uint64_t width = 16;   // how many sequence numbers one read covers
  std::int64_t revision = 0;  // the highest store revision seen
  std::vector<std::uint64_t> group_nonces{};  // one nonce per call waiting for a group start
  Instant no_groups_until = Instant::min();   // set when the store refuses a group start
  std::optional<Error> outage{};  // set if the latest request failed with a transient error
  Restraint restraint{};
};

// A queue remembers finished ids in two folders. It empties the older folder whenever this many new
// tasks have started, or this much time has passed.
struct DoneBounds {
  std::int64_t tasks = 100'000;
  std::chrono::milliseconds age = std::chrono::hours(24);
};

struct SearchResult {
  enum class Kind : std::uint8_t {
    read_again,
    tidy,       // commit `txn`, which requeues dead workers' tasks or deletes old finished ids
    start,      // start `tasks`, in a transaction that includes `txn`
    wait,       // wait until the queue changes, or until `pause` has passed
    step_back,  // leave the lock to other workers, and search again half a second later
    empty,      // every task has finished or failed
  };
  Kind kind = Kind::read_again;
  Txn txn{};
  std::vector<Record> tasks{};
  std::optional<std::chrono::milliseconds> pause{};
};

// Decides what a worker should do next. etcd scans a whole range even if the read has a limit, so a
// search normally reads only a short range of waiting tasks, and only the retries that are due.
class Search {
 public:
  Search(Keys keys, Hints& hints, DoneBounds bounds, bool is_restrained = false)
      : keys_(std::move(keys)), hints_(hints), bounds_(bounds), is_restrained_(is_restrained) {}

  // Returns the next read to send. The caller may append its own reads.
  Txn request(std::int64_t wall_ms);
  SearchResult read(const TxnResult& response, std::int64_t wall_ms, Instant now = {});

 private:
  std::span<const KeyValue> next_retry(const TxnResult& response, std::int64_t wall_ms,
                                       Instant now) const;
  SearchResult move_dead_tasks(const TxnResult& response, std::int64_t wall_ms) const;
  std::optional<SearchResult> forget_old_ids(const GetResult& state) const;
  void move_window(const GetResult& state, const GetResult& waiting, bool has_read_all);
  SearchResult start(std::span<const KeyValue> places, const GetResult& state);
  void raise_head(SearchResult& found, const GetResult& state);

  Keys keys_;
  Hints& hints_;
  DoneBounds bounds_;
  bool is_restrained_;          // whether the search obeys Hints::restraint
  bool reads_workers_ = false;  // whether reads also list the workers and the started tasks
  std::uint64_t window_begin_ = 0;
  bool lists_started_ = false;
  bool reads_all_ = false;  // whether the next read covers all retries and all waiting tasks
};

}  // namespace conclave::tasks
