#include "conclave/runner/permit/command_permit.h"

#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include "conclave/machine/actions.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/permit/background_keeper.h"
#include "conclave/runner/permit/pinned_host.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/session/store_calls.h"

namespace conclave::runner {
namespace {

// How long to try to release a permit while the store is unreachable. One that is not durable ends
// with its lease in any case.
constexpr std::chrono::seconds kReleaseFor(60);
// Not for ever: whoever has started the run should learn soon that it has failed.
constexpr std::chrono::seconds kRecordFor(60);
constexpr std::chrono::milliseconds kRecordInterval(500);

struct RequestStop {
  std::stop_source source;
  void operator()() noexcept { source.request_stop(); }
};

class PermitWithSession final : public CommandPermit {
 public:
  PermitWithSession(Permit permit, std::optional<Lock> lock)
      : permit_(std::move(permit)),
        lock_(std::move(lock)),
        permit_lost_(permit_.lost(), RequestStop{lost_}),
        lock_lost_(lock_ ? lock_->lost() : std::stop_token(), RequestStop{lost_}) {}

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

  Result<void> finish(const RunResult& result, const std::stop_token& stop) override {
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
      sleep_for(kRecordInterval, stop);
    }
  }

  Permit permit_;
  std::optional<Lock> lock_;
  std::stop_source lost_;  // permit or lock
  std::stop_callback<RequestStop> permit_lost_;
  std::stop_callback<RequestStop> lock_lost_;
};

// Runs the keepers of a PinnedHost.
class PermitWithPin final : public CommandPermit {
 public:
  PermitWithPin(Supervisor& supervisor, Disk& disk, const PinnedRun& run)
      : supervisor_(supervisor),
        store_(supervisor.client()),
        lock_name_(semaphore::Keys(run.name).user_lock(run.holder.id)),
        host_(
            {disk, store_.executor(), [this](const auto& text) { supervisor_.tell(text); }, remark},
            run, HolderInfo::of_this_process(run.holder.info.label),
            "the permit of " + name_text(run.name)) {}

  Result<bool> resume(Lock& lock, const WaitTerms& terms) {
    const Result<PinnedHost::Keeper> first = host_.resume();
    if (!first) return first.error();
    Result<bool> is_held = run(*first, terms.stop, keeper_deadline(terms.deadline));
    if (!is_held || !*is_held) return is_held;
    holder_ = host_.holder();
    keeper_.emplace(store_, host_.keep(), on_fact_);
    id_holder_ = std::jthread(
        [this, own = std::move(lock)](const std::stop_token& stop) { hold_id(own, stop); });
    return true;
  }

  bool held() const override { return !lost().stop_requested(); }
  std::int64_t slot() const override { return holder_.slot; }
  Instant valid_until() const override { return Instant::max(); }
  std::stop_token lost() const override { return keeper_.value().lost(); }
  std::vector<Guard> guards() const override {
    return {Guard(holder_.key, Fence{holder_.create_revision})};
  }
  std::filesystem::path checkpoint_file() const override { return host_.checkpoint_path(); }

  Result<void> give_up() override {
    return held() ? Result<void>() : on_ended(keeper_.value().stop()).error();
  }
  // Blocks for however long the store is unreachable or full.
  Result<void> finish(const RunResult& result, const std::stop_token& stop) override {
    static_cast<void>(keeper_.value().stop());
    if (!held()) return give_up();
    const Result<bool> recorded = run(host_.finish(result), stop, std::nullopt);
    return recorded ? Result<void>() : recorded.error();
  }

 private:
  Result<bool> run(std::shared_ptr<semaphore::PermitKeeper> keeper, const std::stop_token& stop,
                   std::optional<Instant> deadline) {
    return on_ended(machine::run_operation(store_, std::move(keeper), stop, deadline, on_fact_));
  }
  Result<bool> on_ended(const Result<void>& ended) {
    Result<bool> is_held = host_.on_ended(ended);
    if (!is_held && is_held.error().code == Errc::not_held) {
      static_cast<void>(session::commit(store_, host_.receipt_removal()));
    }
    return is_held;
  }

  // Holds the lock of the permit's id whenever the store can be reached, so that a host that is to
  // take over waits for the command's end.
  void hold_id(const Lock& first, const std::stop_token& stop) const {
    const auto hold = [&stop](const Lock& lock) {
      std::stop_source either;
      const std::stop_callback lost(lock.lost(), RequestStop{either});
      const std::stop_callback stopped(stop, RequestStop{either});
      while (!either.stop_requested()) sleep_for(std::chrono::hours(1), either.get_token());
    };
    for (hold(first); !stop.stop_requested(); sleep_for(std::chrono::seconds(1), stop)) {
      Result<Session> session = Session::open(store_, supervisor_.session_options(), stop);
      if (!session) continue;
      const auto next = Mutex(*session, lock_name_, {.label = holder_.info.label}).acquire(stop);
      if (next) hold(*next);
    }
  }

  Supervisor& supervisor_;
  Store& store_;
  const std::string lock_name_;
  PinnedHost host_;  // used by the thread of `keeper_` while that runs
  const BackgroundKeeper::OnFact on_fact_ = [this](const auto& fact) { host_.on_fact(fact); };
  semaphore::Holder holder_{};
  std::optional<BackgroundKeeper> keeper_{};
  std::jthread id_holder_{};
};

}  // namespace

std::unique_ptr<CommandPermit> permit_with_session(Permit permit, std::optional<Lock> lock) {
  return std::make_unique<PermitWithSession>(std::move(permit), std::move(lock));
}

Result<std::unique_ptr<CommandPermit>> permit_with_pin(Supervisor& supervisor, Disk& disk,
                                                       const PinnedRun& run, Lock& lock,
                                                       const WaitTerms& terms) {
  auto permit = std::make_unique<PermitWithPin>(supervisor, disk, run);
  const Result<bool> is_held = permit->resume(lock, terms);
  if (!is_held && is_held.error().code != Errc::not_held) return is_held.error();
  return std::unique_ptr<CommandPermit>(is_held && *is_held ? std::move(permit) : nullptr);
}

}  // namespace conclave::runner
