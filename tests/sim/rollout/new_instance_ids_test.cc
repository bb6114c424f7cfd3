// A drained machine whose instances return under new ids.
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/registry/entries.h"
#include "conclave/runner/rollout/drain_machine.h"

#include "planted_bugs.h"
#include "tests/support/simulated/model_store.h"

namespace conclave::runner {
namespace {

class NewInstanceIds : public testing::Test {
 protected:
  using Goal = DrainMachine::Goal;
  using Names = std::vector<std::string>;

  NewInstanceIds() {
    const rollout::Keys keys("r");
    put(rollout::Keys::of(keys.holders, holder_.id), holder_.encode());
    put(keys.receipt(holder_.id, holder_.token), "");
  }

  void put(const std::string& key, const std::string& value) {
    ASSERT_TRUE(store_.txn({.success = {Put{.key = key, .value = value}}}));
  }
  // A name is "SERVICE/ID".
  void announce(const std::string& name, const std::string& status = "up",
                const std::string& host = "here") {
    put("+svc/" + name + "/instance", "address=" + host + ":80\nstatus=" + status + "\n");
  }
  void withdraw(const std::string& name) {
    ASSERT_TRUE(store_.txn({.success = {Delete{.key = "+svc/" + name + "/instance"}}}));
  }
  Names overrides() const {
    Names names;
    for (const auto& [key, kv] : store_.keys()) {
      const std::optional<registry::EntryName> name = registry::parse_key(key);
      if (name && name->kind == registry::EntryName::Kind::override_) {
        names.push_back(name->service + "/" + name->id);
      }
    }
    return names;
  }

  // Each of these three returns whether the operation has ended.
  bool begin(Goal goal, bool has_begun = false) {
    return begin(DrainMachine({.rollout = "r",
                               .holder = holder_,
                               .host = "here",
                               .goal = goal,
                               .has_begun = has_begun,
                               .scope = scope_,
                               .awaited = awaited_,
                               .stay_time = stay_time_,
                               .listeners_at = [this](const auto&) { return listeners_(); },
                               .is_in_service = is_in_service_}));
  }
  bool begin(const DrainMachine& machine) {
    machine_ = std::make_unique<DrainMachine>(machine);
    registry_watch_.reset();
    has_ended_ = false;
    machine_->start({now_, 0});
    return serve();
  }
  bool serve() {
    for (int round = 0; round < 100 && !has_ended_; ++round) {
      for (const DrainMachine::Action& action : machine_->take_actions()) carry_out(action);
      if (registry_watch_) deliver_events(*registry_watch_);
      now_ += std::chrono::milliseconds(100);
      machine_->on_timer({now_, 0});
    }
    return has_ended_;
  }

  void carry_out(const DrainMachine::Action& action) {
    if (const auto* send = std::get_if<machine::SendTxn>(&action)) {
      machine_->on_txn({now_, 0}, send->request, store_.txn(send->txn));
    } else if (const auto* start = std::get_if<machine::StartWatch>(&action)) {
      if (start->watch.key == registry::registry_prefix()) registry_watch_ = *start;
    } else if (const auto* end =
                   std::get_if<machine::Ended<void>>(&std::get<DrainMachine::Fact>(action))) {
      EXPECT_EQ(end->result.has_value(), !expects_failure_);
      has_ended_ = true;
    }
  }
  void deliver_events(machine::StartWatch& start) {
    const WatchNotice notice{
        .kind = WatchNotice::Kind::events,
        .events = store_.events(start.watch, start.watch.start_revision, store_.revision())};
    start.watch.start_revision = store_.revision() + 1;
    machine_->on_watch({now_, 0}, start.id, notice);
  }

  const rollout::Holder holder_{.id = "a", .token = "token"};
  DrainScope scope_;
  Names awaited_;
  Duration stay_time_{};
  std::function<std::set<std::string>()> listeners_ = [] { return std::set<std::string>(); };
  bool is_in_service_ = false;
  bool expects_failure_ = false;
  sim::ModelStore store_;
  std::unique_ptr<DrainMachine> machine_;
  std::optional<machine::StartWatch> registry_watch_;
  Instant now_{};
  bool has_ended_ = false;
};

TEST_F(NewInstanceIds, AnInstanceThatRestartsDuringTheCommandIsDrainedAndThenPutBack) {
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  ASSERT_FALSE(begin(machine_->keeper()));
  for (const int id : {2, 3}) {
    withdraw("web/" + std::to_string(id - 1));
    announce("web/" + std::to_string(id), "starting");
    ASSERT_FALSE(serve());
  }
  EXPECT_EQ(overrides(), (Names{"web/1", "web/2", "web/3"}));

  EXPECT_FALSE(begin(Goal::put_back));
  announce("web/3");
  EXPECT_TRUE(serve());
  EXPECT_EQ(machine_->instances(), "web/3");
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(NewInstanceIds, EachInstanceThatHasGoneNeedsItsOwnSuccessor) {
  announce("web/1");
  announce("web/2");
  announce("web/3");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  withdraw("web/2");
  ASSERT_FALSE(begin(Goal::put_back));

  announce("web/4");
  announce("web/5", "starting");
  announce("api/6");
  announce("web/7", "up", "elsewhere");
  EXPECT_FALSE(serve());
  announce("web/5");
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(NewInstanceIds, AnEntryThatWasLeftBehindNeedsNoSuccessor) {
  announce("web/0", "starting");
  announce("web/1", "down");
  announce("web/2");
  ASSERT_TRUE(begin(Goal::drain));
  for (const char* name : {"web/0", "web/1", "web/2"}) withdraw(name);
  // The host has rebooted, and its next process drains again.
  ASSERT_TRUE(begin(Goal::drain, /*has_begun=*/true));
  EXPECT_FALSE(begin(Goal::put_back));
  announce("web/3");
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(NewInstanceIds, AStandbyNeedNotBeUpUnderItsOldIdOrANewOne) {
  announce("scheduler/1", "starting");
  announce("backup/1", "down");
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("scheduler/1");
  announce("scheduler/2", "starting");
  announce("web/1", "starting");
  ASSERT_TRUE(begin(Goal::drain, /*has_begun=*/true));
  EXPECT_FALSE(begin(Goal::put_back));
  announce("web/1");
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(NewInstanceIds, ARetryWaitsForAnInstanceThatItsFirstAttemptHasBroken) {
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  announce("web/1", "down");
  ASSERT_TRUE(begin(Goal::drain));
  EXPECT_FALSE(begin(Goal::put_back));
}

// Each call of begin() or serve() lets up to 10 s pass.
class SparedInstances : public NewInstanceIds {
 protected:
  void drain() {
    ASSERT_TRUE(begin(Goal::drain));
    awaited_ = machine_->instances_to_await();
  }
};

TEST_F(SparedInstances, TheDefaultDrainsOnlyWhatAnotherMachineServesOrStandsByFor) {
  scope_.spares_last = true;
  for (const char* name : {"web/1", "only/1", "only/2", "sick/1", "out/1", "pair/1"})
    announce(name);
  announce("web/2", "up", "elsewhere");
  announce("sick/2", "down", "elsewhere");
  announce("out/2", "up", "elsewhere");
  put("+svc/out/2/override", "status=draining\n");
  announce("pair/2", "starting\nmetadata.standby=true", "elsewhere");
  drain();
  EXPECT_EQ(overrides(), (Names{"out/2", "pair/1", "web/1"}));
  EXPECT_EQ(awaited_.size(), 4U);
}

TEST_F(SparedInstances, AnInstanceMustStayUpWithoutABreak) {
  scope_.is_off = true;
  stay_time_ = std::chrono::seconds(15);
  announce("web/1");
  drain();
  ASSERT_FALSE(begin(Goal::put_back));
  announce("web/1", "down");
  ASSERT_FALSE(serve());
  announce("web/1");
  EXPECT_FALSE(serve());
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(SparedInstances, ACrashLoopThatNoCheckNoticesFailsTheHost) {
  scope_.is_off = true;
  stay_time_ = std::chrono::seconds(10);
  announce("web/1");
  // The slow loop has passed the wait before the end of the drain.
  for (const auto& [period_s, is_in_service] : {std::pair(4, false), {19, true}}) {
    expects_failure_ = false;
    drain();
    const Instant first_crash = now_ + std::chrono::seconds(3);
    listeners_ = [&, period = std::chrono::seconds(period_s)] {
      return std::set{std::to_string((now_ - first_crash + period) / period)};
    };
    is_in_service_ = is_in_service;
    expects_failure_ = true;
    ASSERT_FALSE(begin(Goal::put_back));
    while (now_ < first_crash + std::chrono::hours(1) && !serve()) continue;
    EXPECT_EQ(std::chrono::floor<std::chrono::minutes>(now_ - first_crash).count(), 10);
  }
}

TEST_F(SparedInstances, WorkersThatRestartInTurnAreNoCrashLoop) {
  scope_.is_off = true;
  stay_time_ = std::chrono::seconds(5);
  announce("web/1");
  drain();
  listeners_ = [this] {
    const auto oldest = now_.time_since_epoch() / std::chrono::seconds(1);
    return std::set{std::to_string(oldest), std::to_string(oldest + 1)};
  };
  EXPECT_TRUE(begin(Goal::put_back));
}

TEST_F(SparedInstances, AHostWithoutAnInstanceThatWasUpDoesNotWait) {
  stay_time_ = std::chrono::hours(1);
  announce("web/1", "down");
  drain();
  EXPECT_TRUE(begin(Goal::put_back));
}

TEST_F(SparedInstances, WithoutADeadlineTheWaitEndsAfterTenMinutes) {
  scope_.services = {"api"};
  announce("web/1");
  announce("web/2");
  drain();
  withdraw("web/1");
  const Instant began = now_;
  expects_failure_ = true;
  ASSERT_FALSE(begin(Goal::put_back));
  while (now_ < began + std::chrono::hours(1) && !serve()) continue;
  EXPECT_EQ(std::chrono::floor<std::chrono::minutes>(now_ - began).count(), 10);
}

TEST_F(SparedInstances, TheNextVersionMustBringBackWhatTheLastOneHasBroken) {
  scope_.spares_last = true;
  announce("web/1");
  drain();
  withdraw("web/1");
  drain();
  EXPECT_FALSE(begin(Goal::put_back));
  announce("web/2");
  drain();
  EXPECT_EQ(awaited_, Names{"+svc/web/2/override"});
  withdraw("web/2");
  ASSERT_FALSE(begin(Goal::put_back));
  put("+svc/web/2/override", "status=down\n");
  EXPECT_TRUE(serve()) << "an operator has given the instance up";
}

// The machine has failed in another rollout, and this one reboots it.
class NewIdsOfAFailedMachine : public NewInstanceIds {
 protected:
  // Returns the overrides that are left, if the successor registers before or after the check.
  Names overrides_after_reboot(bool registers_after_check) {
    announce("web/1");
    put("+svc/web/1/override", rollout::with_drain({}, failed_));
    EXPECT_TRUE(begin(Goal::drain));
    withdraw("web/1");
    if (!registers_after_check) announce("web/2", "starting");
    EXPECT_TRUE(begin(Goal::drain, /*has_begun=*/true));
    EXPECT_FALSE(begin(Goal::put_back));
    announce("web/2");
    EXPECT_TRUE(serve());
    return overrides();
  }

  const rollout::Drain failed_{.host = "here", .rollout = "other", .id = "a"};
};

TEST_F(NewIdsOfAFailedMachine, ASuccessorInheritsTheDrain) {
  put(failed_.plan_key(), "round=1\n");
  const sim::ModelStore before = store_;
  for (const bool registers_after_check : {false, true}) {
    store_ = before;
    EXPECT_EQ(overrides_after_reboot(registers_after_check), (Names{"web/1", "web/2"}));
    EXPECT_EQ(rollout::without_drain(*store_.find("+svc/web/2/override"), failed_), "");
  }
  store_ = before;
  planted::runner::successor_escapes_drain = true;
  EXPECT_EQ(overrides_after_reboot(false), Names{"web/1"});
  planted::runner::successor_escapes_drain = false;
}

TEST_F(NewIdsOfAFailedMachine, ARetryPassesTheDrainOnFromAnInstanceThatWasNotAwaited) {
  put(failed_.plan_key(), "round=1\n");
  put("+svc/web/1/override", rollout::with_drain({}, failed_));
  announce("web/1", "starting");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  announce("web/2");
  ASSERT_TRUE(begin(Goal::drain));
  EXPECT_TRUE(begin(Goal::put_back));
  EXPECT_EQ(overrides(), (Names{"web/1", "web/2"}));
}

// The other rollout's process has passed this run's drain on, and has then failed.
TEST_F(NewIdsOfAFailedMachine, ASuccessorThatHasOnlyThisRunsDrainInheritsTheOtherToo) {
  put(failed_.plan_key(), "round=1\n");
  put("+svc/web/1/override", rollout::with_drain({}, failed_));
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  const rollout::Drain own{.host = "here", .rollout = "r", .id = "a", .is_late = true};
  put("+svc/web/2/override", rollout::with_drain({}, own));
  const sim::ModelStore before = store_;
  for (const Goal goal : {Goal::put_back, Goal::undo}) {
    for (const bool is_registered : {true, false}) {
      store_ = before;
      if (is_registered) announce("web/2");
      const bool has_ended = begin(goal);
      announce("web/2");
      EXPECT_TRUE(has_ended || serve());
      ASSERT_EQ(overrides(), (Names{"web/1", "web/2"})) << is_registered;
      EXPECT_EQ(rollout::without_drain(*store_.find("+svc/web/2/override"), failed_), "");
    }
  }
}

TEST_F(NewIdsOfAFailedMachine, TheDrainOfADeletedRolloutIsNotInherited) {
  EXPECT_EQ(overrides_after_reboot(false), Names{"web/1"});
}

TEST_F(NewIdsOfAFailedMachine, TheDrainOfAnUpgradeThatHasKeptItsPermitIsInheritedToo) {
  put(failed_.plan_key(), "round=1\n");
  put(failed_.permit_key(), holder_.encode());
  EXPECT_EQ(overrides_after_reboot(false), (Names{"web/1", "web/2"}));
}

TEST_F(NewIdsOfAFailedMachine, TheSuccessorOfAnInstanceInServiceInheritsNothing) {
  put(failed_.plan_key(), "round=1\n");
  put("+svc/web/0/override", rollout::with_drain({}, failed_));
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  announce("web/2");
  ASSERT_TRUE(begin(Goal::drain, /*has_begun=*/true));
  EXPECT_TRUE(begin(Goal::put_back));
  EXPECT_EQ(overrides(), Names{"web/0"});
}

TEST_F(NewIdsOfAFailedMachine, ALaterVersionEndsTheDrainThatASuccessorInheritsAtTheLastMoment) {
  put(failed_.plan_key(), rollout::StoredPlan{.terms = {.version = "41"}, .round = 1}.encode());
  put(rollout::Keys("r").plan,
      rollout::StoredPlan{.terms = {.version = "42"}, .round = 2}.encode());
  rollout::Drain failed = failed_;
  failed.script = rollout::digests_of("deploy 41", "41");
  put("+svc/web/1/override", rollout::with_drain({}, failed));
  announce("web/1");
  DrainMachine::Config config{.rollout = "r", .holder = holder_, .host = "here", .is_proven = true};
  config.script = "deploy 42";
  config.holder.version = "42";
  config.holder.round = 2;
  ASSERT_TRUE(begin(DrainMachine(config)));
  withdraw("web/1");
  config.goal = Goal::put_back;
  const sim::ModelStore before = store_;
  for (const bool has_own_drain : {false, true}) {
    store_ = before;
    const rollout::Drain own{.host = "here", .rollout = "r", .id = "a", .is_late = true};
    if (has_own_drain) put("+svc/web/2/override", rollout::with_drain({}, own));
    announce("web/2");
    EXPECT_TRUE(begin(DrainMachine(config)));
    EXPECT_EQ(overrides(), Names{}) << has_own_drain;
  }
}

// Both machines have the same address, and the other plan knows them under other ids.
TEST_F(NewInstanceIds, TheFingerprintTellsWhoseDrainCoversWhatHasGone) {
  for (const std::string owner : {"mine", "theirs"}) {
    rollout::Drain drain{
        .host = "here", .rollout = "other", .id = owner, .fingerprint = owner + "/1"};
    put(drain.plan_key(), "round=1\n");
    put(registry::override_key(owner, "1"), rollout::with_drain({}, drain));
    announce(owner + "/2", "starting");
    drain.rollout = "r";
    put("+elect/db/s/drain/" + owner, rollout::with_drain({}, drain));
  }
  DrainMachine::Config config{.rollout = "r",
                              .holder = holder_,
                              .host = "here",
                              .is_proven = true,
                              .fingerprint = "mine/2"};
  config.holder.fingerprint = "mine/1";
  ASSERT_TRUE(begin(DrainMachine(config)));
  config.goal = Goal::put_back;
  ASSERT_TRUE(begin(DrainMachine(config)));
  EXPECT_EQ(overrides(), (Names{"mine/1", "mine/2", "theirs/1"}));
  EXPECT_EQ(store_.find("+elect/db/s/drain/mine"), nullptr);
  EXPECT_NE(store_.find("+elect/db/s/drain/theirs"), nullptr);
}

TEST_F(NewInstanceIds, ADrainThatIsCopiedWhileItEndsEndsOnTheCopyToo) {
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  announce("web/1", "starting");
  ASSERT_FALSE(begin(Goal::put_back));
  const std::string drained = store_.find("+svc/web/1/override")->value;
  for (const char* key : {"+svc/web/1/override", "+svc/web/2/override"})
    put(key, drained + "late=1\n");
  announce("web/1");
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(NewInstanceIds, AnInstanceThatAnOperatorHasDrainedReplacesNothing) {
  announce("web/1");
  announce("web/2");
  put("+svc/web/2/override", "status=down\n");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  EXPECT_FALSE(begin(Goal::put_back));
  announce("web/3");
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{"web/2"});
}

TEST_F(NewInstanceIds, AfterARebootTheOldEntryMayOutlastTheNextDrain) {
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  announce("web/2");
  ASSERT_TRUE(begin(Goal::drain, true));
  EXPECT_EQ(overrides(), (Names{"web/1", "web/2"}));
  withdraw("web/1");
  EXPECT_TRUE(begin(Goal::put_back));
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(NewInstanceIds, ARetryMayFindTheOldEntryBesideItsSuccessor) {
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  announce("web/1", "starting");
  announce("web/2");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  withdraw("web/2");
  EXPECT_FALSE(begin(Goal::put_back));
  announce("web/3");
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{});
}

TEST_F(NewInstanceIds, AnInstanceStaysNewWhenOthersChangeItsOverride) {
  const rollout::Drain other{.host = "here", .rollout = "other", .id = "a"};
  const std::string key = "+svc/web/2/override";
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  announce("web/2");
  put(key, rollout::with_drain({}, other));
  ASSERT_TRUE(begin(Goal::drain, true));
  put(key, rollout::without_drain(*store_.find(key), other));
  put(key, registry::with_decision(*store_.find(key), {.weight = 5}));
  EXPECT_TRUE(begin(Goal::put_back));
  EXPECT_EQ(overrides(), Names{"web/2"});
  EXPECT_EQ(store_.find(key)->value, "weight=5\n");
}

TEST_F(NewInstanceIds, ARetryWaitsForWhatTheMachineHasNow) {
  announce("web/1");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/1");
  announce("web/2");
  announce("api/1");
  ASSERT_TRUE(begin(Goal::drain));
  withdraw("web/2");
  withdraw("api/1");
  announce("web/3");
  EXPECT_FALSE(begin(Goal::put_back));
  announce("api/2");
  EXPECT_TRUE(serve());
  EXPECT_EQ(overrides(), Names{});
}

}  // namespace
}  // namespace conclave::runner
