#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "conclave/semaphore/permit_keeper.h"

namespace conclave::runner {

// Returns the deadline for confirming a permit before the command starts. It is the time of
// --timeout, but at least 5 s from now, to leave time for confirming or recording a result.
inline std::optional<Instant> keeper_deadline(std::optional<Instant> timeout_at) {
  if (!timeout_at) return std::nullopt;
  return std::max<Instant>(*timeout_at, BootClock::now() + std::chrono::seconds(5));
}

// Runs a PermitKeeper on a background thread while the main thread supervises the command.
// `on_fact` is called on the background thread. The store must outlive this object.
class BackgroundKeeper {
 public:
  using OnEvent = std::function<void(const semaphore::PermitKeeper::Fact&)>;

  BackgroundKeeper(Store& store, std::shared_ptr<semaphore::PermitKeeper> keeper, OnEvent on_event)
      : lost_(keeper->lost()),
        thread_([this, &store, keeper = std::move(keeper),
                 on_event = std::move(on_event)](const std::stop_token& token) {
          result_ = machine::run_operation(store, keeper, token, std::nullopt, on_event);
        }) {}

  std::stop_token lost() const { return lost_; }
  // Stops the keeper. Returns not_held if the permit was lost, and otherwise cancelled.
  Result<void> stop() {
    thread_ = {};
    return result_;
  }

 private:
  std::stop_token lost_;
  Result<void> result_{};
  std::jthread thread_;
};

}  // namespace conclave::runner
