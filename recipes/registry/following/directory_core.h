#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/base/result.h"
#include "conclave/machine/driver.h"
#include "conclave/registry/following/directory_machine.h"

namespace conclave::registry {

// Runs a DirectoryMachine, and lets any thread read its newest view.
//
// Threads: the first group of methods from the executor's tasks only, the second from any thread
// (next() from any but the executor's).
class DirectoryCore final : public machine::Driver<DirectoryCore> {
 public:
  DirectoryCore(Store& store, DirectoryConfig config, std::optional<DirectoryCopy> copy = {},
                bool recent = false);

  void start();
  using Driver::stop;
  DirectoryCopy copy() const { return machine_.copy(); }

  struct State {
    std::shared_ptr<const DirectoryView> view{};  // nullptr: there is none yet
    bool live = false;
    std::uint64_t reloads = 0;
    Instant heard_at = Instant::min();
    std::optional<Error> problem{};
  };
  State state() const;
  std::shared_ptr<const DirectoryView> view() const;
  std::uint64_t version() const { return version_.load(std::memory_order_acquire); }
  Result<std::shared_ptr<const DirectoryView>> next(
      const std::shared_ptr<const DirectoryView>& seen, const std::stop_token& stop,
      std::optional<Instant> deadline);
  // Blocks until the state is live, or the store has refused; false: not in time.
  bool wait_until_live(const std::stop_token& stop, Instant deadline);

 private:
  friend Driver;
  DirectoryMachine& machine() { return machine_; }
  void before_answer();
  void report(Published published);
  void after_actions();

  DirectoryMachine machine_;

  std::atomic<std::uint64_t> version_ = 0;  // grows with each view
  mutable std::mutex mutex_;
  StoppableConditionVariable changed_;
  State state_;  // under mutex_
};

}  // namespace conclave::registry
