#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "conclave/mirror/keys.h"
#include "conclave/mirror/ports.h"
#include "conclave/store/reads.h"

namespace conclave::mirror {

struct Options {
  std::string prefix{};                        // the prefix to copy from the source
  std::string dest_prefix{};                   // the prefix of the copy, if the target is a cluster
  Duration timeout = std::chrono::seconds(5);  // how long to wait for a small request
  // If true, the mirror copies once and exits. It fails if a cluster is unreachable for `timeout`.
  bool once = false;
  // If true (--replace), the mirror may overwrite or delete keys that others wrote to the copy.
  bool replaces = false;
  std::string key_namespace{};  // the key namespace that is used in both clusters
};

Error interrupted();

// Sends requests to one of a mirror's two clusters, and retries them while the cluster is
// unreachable or full. Large requests get a longer timeout if the link turns out to be slow.
class Cluster {
 public:
  // `name` identifies the cluster in messages. The user must be allowed to read `prefix`.
  Cluster(Link& link, Process& process, std::string name, std::string prefix, Options options)
      : link_(link),
        process_(process),
        name_(std::move(name)),
        prefix_(std::move(prefix)),
        options_(std::move(options)) {}

  Link& link() { return link_; }
  Process& process() { return process_; }
  Duration timeout() const { return options_.timeout; }

  // Cluster calls this function before each retry of a request.
  std::function<void()> while_waiting = [] {};

  enum class Size : std::uint8_t { small, large };
  // Retries `attempt(timeout)` until it succeeds, fails permanently or the mirror is stopped. With
  // Options::once, it also gives up if the cluster is full or stays unreachable.
  template <class Attempt>
  auto call(Size size, const Attempt& attempt) -> decltype(attempt(Duration())) {
    for (Instant answered_at = process_.now();;) {
      const Instant sent_at = process_.now();
      if (sent_at > slow_until_) large_timeout_ = options_.timeout;
      const Duration timeout = size == Size::large ? large_timeout_ : options_.timeout;
      auto answer = attempt(timeout);
      if (answer) {
        answered();
        return answer;
      }
      const bool may_be_slow = size == Size::large && process_.now() - sent_at > timeout * 3 / 4;
      if (Result<void> again = wait(answer.error(), may_be_slow, answered_at); !again) {
        return again.error();
      }
    }
  }
  Result<GetResult> get(const Get& get, Size size = Size::small) {
    return call(size, [&](Duration timeout) { return link_.get(get, timeout); });
  }
  Result<TxnResult> txn(const Txn& txn, Size size) {
    return call(size, [&](Duration timeout) { return link_.txn(txn, timeout); });
  }
  // Returns the cheapest read that the user is permitted to make.
  Get probe() const { return {.key = read_prefix(prefix_).key, .count_only = true}; }

 private:
  void answered();
  void report(const std::string& problem, const Error& error);
  bool probe_until_answered();
  // Waits before a retry. Returns an error if the request must not be retried.
  Result<void> wait(const Error& error, bool may_be_slow, Instant& answered_at);

  Link& link_;
  Process& process_;
  const std::string name_;
  const std::string prefix_;
  const Options options_;
  Duration large_timeout_ = options_.timeout;
  Instant slow_until_{};            // when large_timeout_ returns to its default
  std::string reported_problem_{};  // the problem that was last logged, or empty
};

// A callback that periodically reports that `done` out of `all` keys have been processed.
using Progress = std::function<void(std::int64_t done, std::int64_t all)>;

// Reads a range in pages that take about a second each, and passes each key to `take`. If
// `at_one_revision` is true and `range.revision` is 0, the first page sets the revision.
Result<void> read_pages(Cluster& cluster, Get& range, bool at_one_revision,
                        const Progress& progress, const std::function<void(KeyValue&)>& take);

// Reads the keys under `prefix` at `revision`, where 0 means the latest. Values that `known`
// already has are not fetched. If `revision` is 0 and a compaction interrupts the read, the read
// resumes at a newer revision and reuses unchanged values, so it finishes even over a slow link.
// Errors: compacted; mismatch if the store was replaced meanwhile; any error of Cluster::call().
Result<Snapshot> read_source(Cluster& source, const std::string& prefix, std::int64_t revision,
                             const SourceKeys& known, const Progress& progress);

// Returns false for the keys in which mirrors store their own state, which are never copied.
bool is_copied(const std::string& key);

}  // namespace conclave::mirror
