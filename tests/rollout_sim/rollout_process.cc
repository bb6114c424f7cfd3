#include "tests/rollout_sim/rollout_process.h"

#include <utility>

#include "conclave/rollout/ask_machine.h"
#include "conclave/rollout/keep_machine.h"

namespace conclave::sim {

using namespace std::chrono_literals;

// The clock runs at the true rate: no promise of a rollout rests on a lease.
RolloutProcess::RolloutProcess(RolloutSetting& setting, Weather weather, RolloutDisk& disk)
    : RecipeProcess(setting.server, weather, true, setting.sessions_lost),
      setting_(setting),
      checker_(setting.checker),
      disk_(disk) {}

template <class Machine>
std::shared_ptr<rollout::MachineHost<Machine>> RolloutProcess::drive(Machine machine, Then then) {
  auto host = std::make_shared<rollout::MachineHost<Machine>>(
      client_, std::move(machine), [then = std::move(then)](const rollout::Fact& fact) {
        if (const auto* ended = std::get_if<rollout::Ended>(&fact)) then(ended->answer);
      });
  driven_ = host;
  host->start();
  return host;
}

// Timers fire at the same moments on all hosts, so that they race.
void RolloutProcess::run_later() {
  const std::chrono::milliseconds wait(8000 - checker_.now_ms() % 8000);
  executor_.run_at(executor_.now() + wait, [this] {
    if (!disk_.pin) return ask();
    disk_.result ? finish(true) : confirm();
  });
}

void RolloutProcess::ask() {
  const bool waits = setting_.calm || world_.chance(3, 4);
  const std::weak_ptr host =
      drive(rollout::AskMachine(checker_.keys().name, disk_.request, waits, world_.random().next()),
            [this, asked_at = world_.now()](const Result<RolloutAdmission>& answer) {
              if (answer && answer->permit) {
                if (!answer->permit->resumed) check_hold_back(asked_at);
                return take(*answer->permit);
              }
              if (answer) {
                ++checker_.counts["refused: " + std::string(name_of(answer->refusal.reason))];
              } else if (!machine::is_transient(answer.error().code) &&
                         !machine::is_store_full(answer.error())) {
                checker_.fail("a request ended with " + answer.error().message);
              }
              run_later();
            });
  if (setting_.calm || (waits && world_.chance(3, 4))) return;
  executor_.run_at(executor_.now() + world_.between(0ms, world_.chance(1, 3) ? 20ms : 5s),
                   [host, waits] {
                     if (const auto asking = host.lock()) asking->give_up(waits);
                   });
}

// A host that asks only after the outage cannot know of it.
void RolloutProcess::check_hold_back(Instant asked_at) {
  if (asked_at + 1s > setting_.outage_began) return;
  const auto& stored = checker_.known().holders;
  for (const auto& [id, token] : setting_.kept) {
    const auto found = stored.find(id);
    if (checker_.was_freed(token) || (found != stored.end() && found->second.token == token)) {
      continue;
    }
    checker_.fail(disk_.request.id + " was admitted before " + id + " had its permit back");
  }
}

void RolloutProcess::take(const RolloutPermit& permit) {
  const Result<rollout::Pin> pin = rollout::Pin::decode(permit.saved);
  if (!pin) return checker_.fail(pin.error().message);
  if (pin->holder.machine != disk_.request.machine) {
    checker_.fail(permit.id + " has got the permit of another machine");
  }
  const bool is_done =
      disk_.pin && disk_.result == RolloutResult{} && permit.repeats(disk_.pin->permit(true));
  // A store that was told of the success, and not restored since, must know.
  if (is_done && !disk_.shares_id && restores_when_told_ == checker_.restores()) {
    checker_.fail(permit.id + " is admitted for " + permit.version + " twice");
  }
  disk_.pin = *pin;
  if (is_done) return finish(false);
  disk_.result.reset();
  confirm();
}

void RolloutProcess::confirm() {
  drive(rollout::KeepMachine(checker_.keys().name, disk_.pin.value(), std::nullopt, false),
        [this](const Result<RolloutAdmission>& answer) { answer ? work() : lose(answer.error()); });
}

void RolloutProcess::work() {
  const Duration longest = setting_.restores || (!setting_.calm && world_.chance(1, 8)) ? 40s : 6s;
  const Executor::TimerId end =
      executor_.run_at(executor_.now() + world_.between(0ms, longest), [this] { end_work(); });
  // Work that cannot be interrupted goes on when the permit is taken away.
  if (!setting_.restores && world_.chance(1, 4)) return;
  setting_.kept[disk_.request.id] = disk_.pin.value().holder.token;
  drive(rollout::KeepMachine(checker_.keys().name, disk_.pin.value(), std::nullopt, true),
        [this, end](const Result<RolloutAdmission>& answer) {
          executor_.cancel(end);
          answer ? checker_.fail("keep() has ended without an error") : lose(answer.error());
        });
}

void RolloutProcess::end_work() {
  using Kind = RolloutResult::Kind;
  Kind kind = Kind::success;
  if (!setting_.calm && world_.chance(1, 3)) {
    kind = world_.chance(1, 3) ? Kind::postponed : Kind::failure;
    if (world_.chance(1, 5)) kind = Kind::broken;
  }
  if (kind == Kind::success) checker_.worked(disk_.pin.value().holder);
  disk_.result = RolloutResult{kind};
  finish(false);
}

void RolloutProcess::finish(bool then_asks) {
  setting_.kept.erase(disk_.request.id);
  // A store without the plan cannot be told, and another host may put the plan back at any time.
  restores_when_told_ = checker_.known().plan ? checker_.restores() : -1;
  drive(rollout::KeepMachine(checker_.keys().name, disk_.pin.value(), disk_.result, false),
        [this, then_asks](const Result<RolloutAdmission>& answer) {
          const bool went_back = !answer && answer.error().code == Errc::mismatch;
          if (!answer && answer.error().code != Errc::not_held &&
              !(went_back && checker_.restores() > 0)) {
            checker_.fail("finish() ended with " + answer.error().message);
          }
          if (went_back || disk_.result.value().kind == RolloutResult::Kind::broken) {
            disk_.pin.reset();
          }
          then_asks ? ask() : run_later();
        });
}

void RolloutProcess::lose(const Error& error) {
  if (error.code == Errc::refused) {
    disk_.pin.reset();
    return run_later();
  }
  ++checker_.counts["taken away"];
  if (error.code != Errc::not_held || !checker_.was_freed(disk_.pin.value().holder.token)) {
    checker_.fail("nobody has freed a permit, but: " + error.message);
  }
  disk_.result = RolloutResult{RolloutResult::Kind::postponed};
  finish(false);
}

}  // namespace conclave::sim
