#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "conclave/mirror/keys.h"
#include "conclave/mirror/ports.h"

namespace conclave::mirror {

struct Options {
  std::string prefix{};                        // in the source
  std::string dest_prefix{};                   // in a destination cluster
  Duration timeout = std::chrono::seconds(5);  // of a small request
  // The mirror ends after one copy, and gives up after `timeout` without any answer.
  bool once = false;
  // The copy is to equal the source, also where it has keys that are no copy of this origin.
  bool replaces = false;
  std::string key_namespace{};  // of both links; the prefixes lie within it
};

Error interrupted();
// The keys that begin with `prefix`.
Get range_of(const std::string& prefix);

// One of a mirror's two clusters. Requests are repeated while the cluster is unreachable or full,
// and large ones get more time if the link proves to be slow.
class Cluster {
 public:
  // `name` is for messages. The user may read below `prefix`.
  Cluster(Link& link, Process& process, std::string name, std::string prefix, Options options)
      : link_(link),
        process_(process),
        name_(std::move(name)),
        prefix_(std::move(prefix)),
        options_(std::move(options)) {}

  Link& link() { return link_; }
  Process& process() { return process_; }
  Duration timeout() const { return options_.timeout; }

  // Runs before each repetition of a request.
  std::function<void()> while_waiting = [] {};

  enum class Size : std::uint8_t { small, large };
  // Repeats `attempt(timeout)` until it is answered. Errors: cancelled; the cluster's refusal; with
  // `once` also the last failure.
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
  // The cheapest read that the user has the right to.
  Get probe() const { return {.key = range_of(prefix_).key, .count_only = true}; }

 private:
  void answered();
  void report(const std::string& problem, const Error& error);
  bool probe_until_answered();
  // Returns an error if the request is not to be repeated.
  Result<void> wait(const Error& error, bool may_be_slow, Instant& answered_at);

  Link& link_;
  Process& process_;
  const std::string name_;
  const std::string prefix_;
  const Options options_;
  Duration large_timeout_ = options_.timeout;  // the timeout of large requests
  Instant slow_until_{};                       // then it is the usual one again
  std::string reported_problem_{};             // that the operator was told of
};

// Is told from time to time how many of how many keys are done.
using Progress = std::function<void(std::int64_t done, std::int64_t all)>;

// Reads a range in pages that take about a second each, whatever the link and the size of the
// values. With `at_one_revision`, the first page sets `range.revision` if it is 0. Errors: those of
// Cluster::call().
Result<void> read_pages(Cluster& cluster, Get& range, bool at_one_revision,
                        const Progress& progress, const std::function<void(KeyValue&)>& take);

// Reads the keys below `prefix` at `revision`, or for 0 at the present one. Values that `known` has
// are not fetched. If the store compacts meanwhile, a reading of the present goes on at a later
// revision and keeps what has not changed, so that it finishes even over a slow link. Errors:
// compacted; mismatch: another store has taken this one's place; those of Cluster::call().
Result<Snapshot> read_source(Cluster& source, const std::string& prefix, std::int64_t revision,
                             const SourceKeys& known, const Progress& progress);

// False for the keys in which mirrors keep their states.
bool is_copied(const std::string& key);

}  // namespace conclave::mirror
