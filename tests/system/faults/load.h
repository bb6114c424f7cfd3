#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "conclave/client/client.h"

#include "tests/support/linearizability/etcd_key_model.h"

namespace conclave::test {

std::int64_t steady_now_ns();

// Many callers write `count` values to a thousand keys at once, without recording a history. Values
// are small, or have `value_bytes` each. Returns how many writes were accepted.
int write_many(const std::vector<std::string>& endpoints, int count, std::size_t value_bytes = 0);

// Many callers use a few keys at once, through all members, and record the history of all their
// operations.
//
// Threads: one for each caller; call the methods from one other thread.
class Load {
 public:
  struct Options {
    std::vector<std::string> endpoints;
    int callers = 6;  // each begins at another endpoint
    int keys = 5;
    std::chrono::milliseconds timeout{5000};
    std::chrono::milliseconds pause{1};  // between two operations of a caller
  };
  explicit Load(Options options);
  ~Load();

  // When the first accepted write that began after `time_ns` returned. Empty if there is none
  // within `limit`.
  std::optional<std::int64_t> accepted_after(std::int64_t time_ns, std::chrono::milliseconds limit);

  void stop();
  // Checks the history; call it after stop(). Reads every key once more, and compares the history
  // with the events that a watch through `witness` gets. Returns the violations; empty if there are
  // none.
  std::string violations(Client& witness);

  // How many mutations failed with this error.
  std::size_t count(Errc code) const;
  std::size_t accepted() const;
  std::string summary() const;

 private:
  using Operation = EtcdOperation;
  void call(int caller, const std::stop_token& stop);
  template <class Answer>
  std::optional<Answer> take(Operation& operation, Result<Answer> result);
  void record(Operation operation);
  std::string compare_with_events(Client& witness);

  const Options options_;
  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable recorded_;
  std::vector<Operation> history_;
  std::map<Errc, std::size_t> mutation_errors_;
  std::map<std::string, std::size_t> error_texts_;
  std::size_t accepted_ = 0;
  std::vector<std::jthread> callers_;
};

}  // namespace conclave::test
