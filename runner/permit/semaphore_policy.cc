#include "conclave/runner/permit/semaphore_policy.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/permit/checkpoint.h"
#include "conclave/runner/supervisor/queue_text.h"

namespace conclave::runner {
namespace {

// Does with the permit what run_end.h decides, and says so.
class SemaphorePolicy final : public TurnPolicy {
 public:
  SemaphorePolicy(Supervisor& supervisor, const SemaphoreRunOptions& options,
                  StateDirectory* directory, Settling& settling)
      : supervisor_(supervisor),
        options_(options),
        settling_(settling),
        acquirer_(supervisor, options, directory) {}

  std::string what() const override { return acquirer_.what(); }
  std::string obstacle() override { return acquirer_.obstacle(); }

  Result<void> acquire(Session& session, const WaitTerms& terms) override {
    permit_.reset();
    Result<std::unique_ptr<CommandPermit>> permit = acquirer_.acquire(session, terms);
    if (!permit) return permit.error();
    permit_ = *std::move(permit);
    return {};
  }

  HeldTurn held() const override {
    HeldTurn turn{.what = what(),
                  .valid_until = [this] { return permit_->valid_until(); },
                  .lost = permit_->lost(),
                  .environment = options_.environment};
    const RunAccess access{options_.name, options_.permit.id, permit_->guards()};
    for (auto& variable : access.variables()) turn.environment.push_back(std::move(variable));
    turn.environment.emplace_back("CONCLAVE_SLOT", std::to_string(permit_->slot()));
    // Also if it is empty, so that the command does not inherit that of an outer semaphore.
    turn.environment.emplace_back(kCheckpointFileVariable, permit_->checkpoint_file().string());
    return turn;
  }

  Result<void> release() override {
    Result<void> given_up = permit_->give_up();
    // The session is lost, but not the durable permit.
    if (!given_up && options_.permit.durable && permit_->held()) {
      return Error{given_up.error().code, stays_held()};
    }
    if (given_up && options_.pinned) remark(stays_held());
    return given_up;
  }

  std::optional<Outcome> after_command(const CommandEnd& end, const Outcome& own) override {
    if (came_too_late(end)) {
      static_cast<void>(permit_->give_up());
      return own;
    }
    Outcome outcome = own;
    RunEnding ending{.end = end, .durable = options_.permit.durable};
    RunResult result = result_of(ending);
    if (result.is_success()) {
      const Settling::End settled = settling_.wait(supervisor_, held(), end.signal);
      if (settled.how == Settled::lost) return lost_while_settling();
      ending.settled = settled.how;
      result = result_of(ending);
      if (settled.signal != 0) outcome = {.signal = settled.signal};
      if (settled.how == Settled::check_cannot_run) {
        remark(result.failure);
        outcome = {.status = static_cast<int>(ExitStatus::failed)};
      }
    }
    if (!result.is_pause()) {
      const Result<void> told = record(result, end.signal != 0 && !options_.pinned);
      if (!told) return not_finished(told.error(), outcome);
    }
    if (!result.frees) remark(stays_held());
    return outcome;
  }

 private:
  // While the store is unreachable, a signal ends the attempts. `hurries`: one has come already.
  Result<void> record(const RunResult& result, bool hurries) {
    std::stop_source at_once;
    at_once.request_stop();
    Result<void> told;
    supervisor_.interruptible([&](const std::stop_token& stop) {
      told = permit_->finish(result, hurries ? at_once.get_token() : stop);
    });
    return told;
  }

  std::string stays_held() const {
    return what() + " stays held for " + name_text(options_.permit.id) +
           ", so that its run can go on: start it again, or free it with: " + release_line();
  }
  std::string release_line() const {
    return "conclave semaphore " + shell_word(options_.name) + " --release " +
           shell_word(options_.permit.id);
  }

  Outcome lost_while_settling() {
    Result<void> given_up = release();
    remark("lost " + what() + " before it had settled" +
           (given_up ? "" : " (" + given_up.error().message + ")") + "; " +
           options_.supervisor.command.front() + " had succeeded");
    return {.status = static_cast<int>(ExitStatus::lost)};
  }

  Outcome not_finished(const Error& error, Outcome outcome) const {
    if (!options_.permit.durable) {
      remark(what() + " ends with its lease only: " + error.message);
      return outcome;
    }
    const bool taken = error.code == Errc::not_held;
    // Only a release ends a durable permit, so the user is told.
    remark(taken
               ? "lost " + what() + " before the result was recorded: " + error.message
               : what() + " may still be held (" + error.message + "): start " +
                     name_text(options_.permit.id) + " again, or free it with: " + release_line());
    if (outcome.status == 0) {
      outcome.status = static_cast<int>(taken ? ExitStatus::lost : ExitStatus::unreachable);
    }
    return outcome;
  }

  Supervisor& supervisor_;
  const SemaphoreRunOptions& options_;
  Settling& settling_;
  PermitAcquirer acquirer_;
  std::unique_ptr<CommandPermit> permit_{};
};

}  // namespace

Result<Outcome> run_with_permit(const SemaphoreRunOptions& options) {
  std::optional<StateDirectory> directory;
  if (options.pinned) {
    Result<StateDirectory> opened = StateDirectory::open(options.state_directory);
    if (!opened) {
      return Error{Errc::io,
                   "--pinned needs a directory on this machine, which --state-dir names: " +
                       opened.error().message};
    }
    directory.emplace(*std::move(opened));
  }
  Result<Settling> settling = Settling::prepare(options);
  if (!settling) return settling.error();
  return supervise(options.supervisor, [&](Supervisor& supervisor) {
    SemaphorePolicy policy(supervisor, options, directory ? &*directory : nullptr, *settling);
    return supervisor.hold(policy);
  });
}

}  // namespace conclave::runner
