#include "tests/sim/recipes/semaphore_process.h"

#include <algorithm>
#include <utility>

#include "conclave/session/fence.h"

namespace conclave::sim {

using namespace std::chrono_literals;

SemaphoreProcess::SemaphoreProcess(SemaphoreSetting& setting, Weather weather, std::string host)
    : RecipeProcess(setting.server, weather, false, setting.checker.tally.sessions_lost),
      setting_(setting),
      host_(std::move(host)) {
  const SemaphoreHabits& habits = setting.habits;
  const std::uint64_t count = habits.workers > 0 ? habits.workers : 1 + world_.random().below(4);
  for (std::uint64_t i = 0; i < count; ++i) workers_.push_back(std::make_unique<Worker>());
  if (habits.with_zones_and_ids) {
    for (const auto& worker : workers_) {
      const std::uint64_t job = world_.random().below(16);
      if (job < 12) worker->id = "job" + std::string(job, 's');
      // Without the lock of its id, a durable permit would be taken from a live holder.
      worker->durable = job < 4 && worker == workers_.front();
      if (worker->durable) worker->id = host_;
    }
    return;
  }
  if (habits.only_plain || (habits.mostly_plain && world_.chance(3, 4))) return;
  workers_.front()->id = host_;
  workers_.front()->durable = host_.ends_with('1');
}

void SemaphoreProcess::start() {
  for (const auto& worker : workers_) pause_then_act(*worker);
}

bool SemaphoreProcess::idle() const {
  return executor_.crashed() ||
         std::ranges::none_of(workers_, [](const auto& worker) { return worker->busy; });
}

void SemaphoreProcess::pause_then_act(Worker& worker) {
  worker.permit.reset();
  worker.busy = false;
  // Without a session, a pause of zero would keep the simulated time from advancing.
  const Duration pause = world_.between(10us, setting_.habits.longest_pause);
  executor_.run_at(executor_.now() + pause, [this, &worker] { act(worker); });
}

semaphore::Demand SemaphoreProcess::draw_demand(const Worker& worker) {
  semaphore::Demand demand{.name = "s", .id = worker.id, .durable = worker.durable};
  demand.info.host = host_;
  if (setting_.habits.only_plain) return demand;
  if (world_.chance(1, 4)) demand.weight = 2;
  const bool mostly_plain = setting_.habits.mostly_plain && !setting_.habits.with_zones_and_ids;
  if (mostly_plain && worker.id.empty() && world_.chance(11, 12)) return demand;
  // A job seldom moves to another zone.
  const bool moves = worker.id.empty() || world_.chance(1, 20);
  const std::uint64_t zone = moves ? world_.random().below(3) : worker.id.size() % 3;
  if (zone > 0) demand.zone = zone == 1 ? "x" : "y";
  return demand;
}

std::shared_ptr<session::Claim> SemaphoreProcess::make_claim(semaphore::PermitConfig config) {
  if (!setting_.habits.mostly_plain || host_ != "host-2") {
    return semaphore::make_permit(session_, std::move(config));
  }
  // Without its session's cache, a contender behaves like one of release 0.5.
  return std::make_shared<session::Claim>(
      session_, [config = std::move(config)](LeaseId lease, std::uint64_t nonce) mutable {
        config.lease = lease;
        config.nonce = nonce;
        return semaphore::make_permit_machine(config);
      });
}

void SemaphoreProcess::act(Worker& worker) {
  if (setting_.ending) return;
  if (!has_session()) return pause_then_act(worker);
  const SemaphoreHabits& habits = setting_.habits;
  semaphore::PermitConfig config{.demand = draw_demand(worker),
                                 .fewest_cached_holders = habits.fewest_cached_holders};
  const std::uint64_t kind = habits.only_plain ? 9 : world_.random().below(10);
  config.only_if_free = kind == 0 || kind == 4;
  if (kind <= 2) config.deadline = executor_.now() + world_.between(1ms, habits.longest_patience);
  config.hold_for = worker.durable && world_.chance(1, 2) ? Duration(5s) : Duration(0s);
  worker.config = config;
  worker.busy = true;
  worker.permit = make_claim(std::move(config));
  const auto permit = worker.permit;
  permit->start([this, &worker](const Result<void>& result) { on_result(worker, result); },
                nullptr);
  if (worker.config.only_if_free) {
    setting_.checker.tries(worker.config.terms);
  } else {
    setting_.checker.asks(*worker.config.terms);
  }
  if (kind == 3 || kind == 4) {
    const Duration longest = world_.chance(1, 3) ? 10ms : habits.longest_patience;
    const Instant when = executor_.now() + world_.between(0ms, longest);
    executor_.run_at(when, [permit] { permit->cancel(); });
  }
}

void SemaphoreProcess::on_result(Worker& worker, const Result<void>& result) {
  SemaphoreTally& tally = setting_.checker.tally;
  if (worker.config.only_if_free) {
    setting_.checker.try_ended(worker.config.terms,
                               !result && result.error().code == Errc::would_block);
  }
  if (result) {
    setting_.checker.granted(worker.permit, worker.config.terms->own.slot, executor_);
    setting_.checker.check_form(*worker.permit, worker.durable);
    if (worker.config.terms->taken_up) ++tally.taken_up;
    return work(worker);
  }
  const Errc code = result.error().code;
  const std::string& message = result.error().message;
  const bool heavy = code == Errc::invalid_argument && message.starts_with("weight");
  const bool moved = code == Errc::invalid_argument && message.starts_with("zone of");
  if (heavy) {
    ++tally.too_heavy;
  } else if (code == Errc::would_block || code == Errc::timed_out || code == Errc::cancelled ||
             code == Errc::not_held || code == Errc::session_lost || code == Errc::unavailable ||
             moved) {
    ++tally.ended;
  } else {
    setting_.checker.fail("a wait ended with " + message);
  }
  pause_then_act(worker);
}

void SemaphoreProcess::work(Worker& worker) {
  const Duration usual = setting_.habits.longest_work;
  const Duration think = world_.between(0ms, world_.chance(1, 20) ? 6 * usual : usual);
  executor_.run_at(executor_.now() + think, [this, &worker] { release(worker); });
}

void SemaphoreProcess::release(Worker& worker) {
  // Some runs fail, and say so.
  const bool fails = !setting_.runs_succeed && world_.chance(1, 20);
  worker.config.terms->run_end =
      fails ? semaphore::RunEnd::unfinished : semaphore::RunEnd::finished;
  const auto permit = worker.permit;
  permit->release(executor_.now() + 2s, [this, permit, &worker](const Result<void>& result) {
    setting_.checker.released(*permit, result);
    pause_then_act(worker);
  });
}

}  // namespace conclave::sim
