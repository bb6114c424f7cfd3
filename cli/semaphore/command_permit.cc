#include "conclave/cli/semaphore/command_permit.h"

#include <condition_variable>
#include <mutex>
#include <utility>

#include "conclave/cli/turns/holding.h"
#include "conclave/machine/actions.h"

namespace conclave::cli {
namespace {

// How long to try to release a permit while the store is unreachable. One that is not durable ends
// with its lease in any case.
constexpr std::chrono::seconds kReleaseFor(60);
// Not for ever: whoever has started the run should learn soon that it has failed.
constexpr std::chrono::seconds kRecordFor(60);
constexpr std::chrono::milliseconds kRecordInterval(500);

class PermitWithSession final : public CommandPermit {
 public:
  PermitWithSession(Permit permit, std::optional<Lock> lock)
      : permit_(std::move(permit)),
        lock_(std::move(lock)),
        permit_lost_(permit_.lost(), Tell{lost_}),
        lock_lost_(lock_ ? lock_->lost() : std::stop_token(), Tell{lost_}) {}

  bool held() const override { return permit_.valid(); }
  std::int64_t slot() const override { return permit_.slot(); }
  Instant valid_until() const override {
    return lock_ ? lock_->valid_until() : permit_.valid_until();
  }
  std::stop_token lost() const override { return lost_.get_token(); }
  std::vector<Guard> guards() const override {
    std::vector<Guard> guards{permit_.guard()};
    if (lock_) guards.push_back(lock_->guard());
    return guards;
  }

  Result<void> give_up() override {
    // Releasing a lost lock or permit returns the reason for the loss.
    if (lock_ && lock_->lost().stop_requested() && !permit_.lost().stop_requested()) {
      return lock_->release();
    }
    return permit_.release_unused();
  }

  Result<void> finish(const runner::RunResult& result, const std::stop_token& stop) override {
    if (!result.failure.empty()) {
      if (const auto told = record_failure(result.failure, stop); !told) {
        remark("the store may not know that the run has failed: " + told.error().message);
      }
    }
    return result.frees ? permit_.release(kReleaseFor) : Result<void>();
  }

 private:
  // A full store admits nobody, so to keep the permit meanwhile holds up no other run.
  Result<void> record_failure(const std::string& reason, const std::stop_token& stop) {
    const Instant end = BootClock::now() + kRecordFor;
    for (bool said = false;; said = true) {
      Result<void> told = permit_.fail(reason);
      if (told || !machine::is_store_full(told.error())) return told;
      if (stop.stop_requested() || BootClock::now() >= end) return told;
      if (!said)
        remark("the store is full (NOSPACE); waiting up to a minute to record the failure");
      std::mutex unshared;
      std::unique_lock lock(unshared);
      std::condition_variable_any().wait_for(lock, stop, kRecordInterval, [] { return false; });
    }
  }

  struct Tell {
    std::stop_source source;
    void operator()() noexcept { source.request_stop(); }
  };

  Permit permit_;
  std::optional<Lock> lock_;
  std::stop_source lost_;  // permit or lock
  std::stop_callback<Tell> permit_lost_;
  std::stop_callback<Tell> lock_lost_;
};

class PermitWithPin final : public CommandPermit {
 public:
  explicit PermitWithPin(std::unique_ptr<runner::PinnedPermit> permit)
      : permit_(std::move(permit)) {}

  bool held() const override { return !permit_->lost().stop_requested(); }
  std::int64_t slot() const override { return permit_->holder().slot; }
  Instant valid_until() const override { return Instant::max(); }
  std::stop_token lost() const override { return permit_->lost(); }
  std::vector<Guard> guards() const override {
    return {Guard(permit_->holder().key, Fence{permit_->holder().create_revision})};
  }
  std::filesystem::path checkpoint_file() const override { return permit_->checkpoint_path(); }

  Result<void> give_up() override { return permit_->check_held(); }
  Result<void> finish(const runner::RunResult& result, const std::stop_token& stop) override {
    return permit_->finish(result, stop);
  }

 private:
  std::unique_ptr<runner::PinnedPermit> permit_;
};

}  // namespace

std::unique_ptr<CommandPermit> permit_with_session(Permit permit, std::optional<Lock> lock) {
  return std::make_unique<PermitWithSession>(std::move(permit), std::move(lock));
}

std::unique_ptr<CommandPermit> permit_with_pin(std::unique_ptr<runner::PinnedPermit> permit) {
  return std::make_unique<PermitWithPin>(std::move(permit));
}

}  // namespace conclave::cli
