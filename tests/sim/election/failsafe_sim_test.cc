// The failsafe mode: random faults never bring two leaders, and an outage costs no term.

#include <algorithm>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/failover/commands/hand_over.h"
#include "conclave/failover/commands/pause.h"

#include "planted_bugs.h"
#include "tests/sim/election/failsafe_site.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
using election::FailsafeFault;

class RandomFailsafeRun final : public FailsafeSite {
 public:
  explicit RandomFailsafeRun(std::uint64_t seed)
      : FailsafeSite(seed, 2 + static_cast<int>(seed % 3), 3s) {
    const bool ttls_differ = world.chance(1, 5);
    const bool has_max_lag = world.chance(1, 3);
    const bool has_copies = has_max_lag && world.chance(1, 2);
    if (world.chance(1, 3)) promotion_time = 2s;
    for (FailsafeHost& host : hosts) {
      // A restarted `conclave elect` demotes its service without waiting for its old key to expire.
      if (seed % 2 == 0) host.config.is_absent_here = [](std::int64_t) { return true; };
      if (ttls_differ) host.config.ttl = world.between(2s, 5s);
      host.config.rank_changes = has_max_lag;
      if (has_max_lag) host.config.max_lag = 10;
      if (has_copies) host.config.copies = 2;
    }
    // The cluster knows this one before the faults begin. Another may join at any time.
    hosts.front().has_flag = !world.chance(1, 12);
    if (hosts.size() > 2 && world.chance(1, 2)) {
      hosts.back().starts_at = world.now() + world.between(2s, 25s);
    }
    for (int kind = 0; kind <= static_cast<int>(Fault::full); ++kind) {
      if (kind == 0 || world.chance(1, 2)) faults_.push_back(static_cast<Fault>(kind));
    }
  }

  SimReport run() {
    tend_hosts();
    advance(hosts.front().config.max_lag ? 6s : 1s);
    const auto perhaps = [this](std::uint64_t most) {
      return world.chance(1, 3) ? below(most) : 0;
    };
    link_faults = {perhaps(50), perhaps(60), perhaps(40), perhaps(100)};
    failing_promotions = perhaps(30);
    if (world.chance(1, 3)) set_weather(draw_weather(world));
    repeat(100ms, 4s, [this] { befall(any_of(faults_), any_of(hosts)); });
    advance(30s);
    ending = true;
    link_faults = {};
    failing_promotions = 0;
    set_weather({});
    for (int i = 0; i < 90 && !failed() && !is_whole(); ++i) advance(1s);
    if (!failed() && !is_whole()) fail("the site does not become whole again");
    return report;
  }

 private:
  enum class Fault : std::uint8_t {
    split,
    outage,
    flapping,
    cut,
    cut_link,
    restart,
    kill,
    crash,
    quit,
    freeze,
    illness,
    hand_over,
    pause,
    power_cut,
    full,
  };

  void set_weather(const Weather& next) {
    weather = next;
    for (FailsafeHost& host : hosts) {
      if (host.process != nullptr) host.process->client().set_weather(next);
    }
  }

  bool is_whole() {
    const FailsafeHost* acting = leader();
    if (acting == nullptr || is_paused_ || !snapshot().is_head(acting->acts_on)) return false;
    const bool all_follow = std::ranges::all_of(hosts, [&](const FailsafeHost& host) {
      return &host == acting || host.follows == acting->acts_on;
    });
    const std::optional<election::Roster>& roster = snapshot().roster;
    return all_follow &&
           (!hosts.front().has_flag ||
            (roster && roster->term == election::term_id(acting->acts_on) &&
             roster->peers.size() == hosts.size() - 1 && roster->fault == FailsafeFault::none));
  }

  void befall(Fault fault, FailsafeHost& victim) {
    const Duration length = world.between(500ms, 10s);
    switch (fault) {
      case Fault::split:
        // Some come back to the store long before the others.
        for (FailsafeHost& host : hosts) {
          cut_from_store(host, world.chance(1, 2) ? length : world.between(0ms, length));
        }
        return;
      case Fault::outage:
        return world.chance(1, 2) ? restart_store(server, length) : server.go_away(length);
      case Fault::flapping:
        for (Duration at = 0s; at < length;) {
          const Duration away = world.between(200ms, 2500ms);
          world.after(at, [this, away] { server.go_away(away); });
          at += away + world.between(1ms, 300ms);
        }
        return;
      case Fault::cut:
        return cut_from_store(victim, length);
      case Fault::cut_link:
        return cut_link(victim, any_of(hosts), length);
      case Fault::hand_over:
        return operate<election::HandOverMachine>(
            election::HandOverConfig{.successor = victim.config.value});
      case Fault::pause:
        if (std::exchange(is_paused_, true)) return;
        return operate<election::PauseMachine>(election::PauseConfig{}, [this, length](bool) {
          world.after(length, [this] { resume(); });
        });
      case Fault::power_cut:
        // One host may be spared.
        for (FailsafeHost& host : hosts) {
          if (host.process == nullptr || (&host == &victim && world.chance(1, 3))) continue;
          strike(Fault::crash, host, world.between(0ms, 1s));
        }
        return;
      case Fault::full:
        return fill_store(server, length / 2);
      default:
        if (victim.process != nullptr) strike(fault, victim, length);
    }
  }

  void strike(Fault fault, FailsafeHost& victim, Duration length) {
    FailsafeProcess* process = victim.process;
    if (fault == Fault::freeze) return process->freeze(length / 2);
    if (fault == Fault::illness) {
      process->set_healthy(false);
      return world.after(length, [process] { process->set_healthy(true); });
    }
    victim.starts_at = world.now() + (fault == Fault::restart ? 0s : length);
    if (fault == Fault::quit) return process->quit();
    fault == Fault::crash ? process->crash() : process->kill();
  }

  void resume() {
    operate<election::PauseMachine>(election::PauseConfig{.resumes = true}, [this](bool succeeded) {
      is_paused_ = !succeeded;
      if (is_paused_) world.after(1s, [this] { resume(); });
    });
  }

  std::vector<Fault> faults_;
  bool is_paused_ = false;
};

SimReport run_random_failsafe(std::uint64_t seed) {
  return RandomFailsafeRun(seed).run();
}

TEST(FailsafeSimulation, HoldsUnderFaults) {
  expect_no_violation(60, run_random_failsafe,
                      {"terms carried over", "runs with a leader that has only promises"});
}

// The cases below find the other planted bugs, for which chance would need many seeds.
TEST(FailsafeSimulation, FindsPlantedBugs) {
  expect_bugs_found(1000, run_random_failsafe,
                    {{PLANTED_BUG(failover, breaks_promise), "two leaders"},
                     {PLANTED_BUG(failover, unlisted_leads), "two leaders"}});
}

// Three candidates without faults, for longer than a TTL. host-0 leads.
class CalmFailsafeSite final : public FailsafeSite {
 public:
  static constexpr Duration kTtl = 10s;

  explicit CalmFailsafeSite(std::uint64_t seed, std::int64_t copies = 0)
      : FailsafeSite(seed, 3, kTtl) {
    hosts[1].starts_at = hosts[2].starts_at = world.now() + 1s;
    for (FailsafeHost& host : hosts) {
      host.config.rank_changes = seed % 2 == 0 || copies != 0;
      if (host.config.rank_changes) host.config.max_lag = 0;
      host.config.copies = copies;
    }
    tend_hosts();
    advance(2 * kTtl + world.between(0s, kTtl));
    if (leader() != &hosts[0]) hand_over_to(hosts[0], false);
    advance(2s);
    for (FailsafeHost& host : hosts) host.promotions = host.demotions = host.detachments = 0;
  }

  void expect(bool holds, const std::string& what) {
    if (!holds) fail("not true: " + what);
  }
  void hand_over_to(const FailsafeHost& host, bool force) {
    operate<election::HandOverMachine>(
        election::HandOverConfig{.successor = host.config.value, .force = force});
  }
  void lose_for_good(FailsafeHost& host) {
    host.starts_at = Instant::max();
    host.process->crash();
  }
  void expect_followed() {
    for (const FailsafeHost& host : hosts) {
      expect(&host == &hosts[0] || host.follows == hosts[0].acts_on, "everybody follows");
    }
  }
};

void expect_failsafe_case(const std::function<void(CalmFailsafeSite&)>& play,
                          const std::vector<PlantedBug>& bugs = {}) {
  const SeedRun run = [&](std::uint64_t seed) {
    CalmFailsafeSite site(seed);
    play(site);
    return site.report;
  };
  expect_no_violation(4, run, {});
  // The compiler chooses the order of some random draws, and with it the seeds that find a bug.
  expect_bugs_found(100, run, bugs);
}

TEST(FailsafeCase, NothingHappensIfTheLeaseOutlastsTheOutage) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    restart_store(site.server, 60s);
    site.advance(90s);
    site.expect(site.hosts[0].promotions + site.hosts[0].demotions == 0, "no hook runs");
    site.expect(site.snapshot().is_head(site.hosts[0].acts_on), "it has its key");
  });
}

TEST(FailsafeCase, ASlowAndLossyLinkSuffices) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    site.link_faults = {.lost = 5, .usual = 1200ms};
    restart_store(site.server, 40s);
    site.advance(60s);
    site.expect(site.hosts[0].demotions == 0, "it is not demoted");
  });
}

TEST(FailsafeCase, TheNextLeaderOutlastsAnOutageRightAfterAHandOver) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    restart_store(site.server, 30s);
    // A follower that has lost its lease enters the queue again only after half a TTL.
    site.advance(30s + CalmFailsafeSite::kTtl);
    site.hand_over_to(site.hosts[1], false);
    site.advance(2s);
    restart_store(site.server, 30s);
    site.advance(40s);
    site.expect(site.leader() == &site.hosts[1] && site.hosts[1].demotions == 0, "it goes on");
  });
}

TEST(FailsafeCase, APeerThatHasDiedBeforeTheOutageIsNotNeeded) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    site.lose_for_good(site.hosts[2]);
    site.advance(CalmFailsafeSite::kTtl + 2s);
    restart_store(site.server, 40s);
    site.advance(60s);
    site.expect(site.hosts[0].demotions == 0, "it is not demoted");
  });
}

TEST(FailsafeCase, TheLeaderEntersAgainIfItsLeaseHasExpired) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    FailsafeHost& leader = site.hosts[0];
    for (int outage = 1; outage <= 2; ++outage) {
      const Fence before = leader.fence;
      for (FailsafeHost& host : site.hosts) {
        site.cut_from_store(host, 30s + site.world.between(0s, 2s));
      }
      site.advance(40s);
      site.expect(leader.demotions == 0, "it is not demoted");
      site.expect(leader.promotions == outage && leader.fence > before, "it has a new fence");
      site.expect_followed();
    }
    site.hand_over_to(site.hosts[1], false);
    site.advance(2s);
    site.expect(site.leader() == &site.hosts[1], "no promise delays a hand-over");
  });
}

TEST(FailsafeCase, TheLeaderOutlastsAClusterThatComesAndGoes) {
  const SeedRun run = [](std::uint64_t seed) {
    CalmFailsafeSite site(seed, seed % 3 == 0 ? 2 : 0);
    site.promotion_time = 3s;
    for (int round = 0; round < 6; ++round) {
      const Duration back = site.world.between(0ms, round % 2 == 0 ? 3s : 1s);
      for (FailsafeHost& host : site.hosts)
        site.cut_from_store(host, 14s + site.world.between(0ms, back));
      site.advance(14s + back);
    }
    site.advance(15s);
    site.expect(site.hosts[0].demotions == 0, "it is not demoted");
    site.expect_followed();
    return site.report;
  };
  expect_no_violation(12, run, {"terms carried over"});
}

TEST(FailsafeCase, APromiseOutlastsAReElectionThatThePeerHasMissed) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        for (FailsafeHost& host : site.hosts)
          site.cut_from_store(host, &host == site.leader() ? 20s : 45s);
        site.advance(23s);
        site.expect(site.hosts[0].promotions == 1, "it has a new term");
        site.cut_from_store(site.hosts[0], 90s);
        site.advance(21s);
        site.expect(site.hosts[0].demotions == 0, "it goes on");
        site.advance(40s);
        site.expect(site.leader() != nullptr && site.leader() != &site.hosts[0], "another leads");
      },
      {{PLANTED_BUG(failover, promise_ends_with_term), "two leaders"}});
}

TEST(FailsafeCase, TheLagIncludesWhatTheLeaderWritesInAnOutage) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        if (!site.hosts[0].config.max_lag) return;
        site.server.go_away(30s);
        site.advance(10s);
        site.hosts[0].position = 500;
        site.advance(10s);
        site.lose_for_good(site.hosts[0]);
        site.advance(60s);
        site.expect(site.leader() == nullptr, "no stale replica leads");
        site.hosts[2].position = 500;
        site.advance(5s);
        site.expect(site.leader() == &site.hosts[2], "a current replica leads");
      },
      {{PLANTED_BUG(failover, trusts_stored_position), "no stale replica"}});
}

TEST(FailsafeCase, ACloneKeepsItsPromise) {
  const SeedRun run = [](std::uint64_t seed) {
    FailsafeSite site(seed, 2, 10s);
    site.hosts[1].config = site.hosts[0].config;
    site.hosts[1].config.is_absent_here = [](std::int64_t) { return true; };
    site.hosts[1].starts_at = site.world.now() + 2s;
    site.tend_hosts();
    site.advance(20s);
    site.cut_from_store(site.hosts[0], 90s);
    site.cut_from_store(site.hosts[1], 20s);
    site.advance(50s);
    if (site.leader() != &site.hosts[1]) site.fail("the clone does not take over");
    return site.report;
  };
  expect_no_violation(4, run, {});
  expect_bugs_found(4, run, {{PLANTED_BUG(failover, demotes_for_clone), "two leaders"}});
}

TEST(FailsafeCase, AColdStartWaitsForNoLeaseAndNoPromise) {
  const SeedRun run = [](std::uint64_t seed) {
    CalmFailsafeSite site(seed, seed % 2 == 0 ? 2 : 0);
    for (FailsafeHost& host : site.hosts) {
      host.config.is_absent_here = [](std::int64_t) { return true; };
      host.starts_at = site.world.now() + site.world.between(0s, 2s);
      host.process->crash();
    }
    restart_store(site.server, 1s);
    site.advance(5s);
    site.expect(site.leader() != nullptr, "somebody leads within half a TTL");
    return site.report;
  };
  expect_no_violation(8, run, {});
}

// Copies of the first `copies` hosts, with the same names and addresses, start beside the
// originals. The leader must keep its key for as long as it may act.
SimReport run_with_twins(std::uint64_t seed, std::size_t copies, Duration leader_is_cut_off) {
  FailsafeSite site(seed, 4, 10s);
  site.hosts[1].starts_at = site.world.now() + 2s;
  for (std::size_t i = 0; i < 2; ++i) {
    FailsafeHost& twin = site.hosts[2 + i] = site.hosts[i];
    twin.config.is_absent_here = [](std::int64_t) { return true; };
    twin.starts_at = i < copies ? site.world.now() + 20s : Instant::max();
  }
  site.tend_hosts();
  site.advance(19900ms);
  // The leader is slower than the twins, but reacts within a tenth of the TTL.
  site.hosts[0].process->freeze(500ms);
  site.cut_from_store(site.hosts[0], leader_is_cut_off);
  site.advance(20s);
  if (leader_is_cut_off == 0s && site.hosts[0].demotions != 0) site.fail("the leader is deposed");
  return site.report;
}

TEST(FailsafeCase, ATwinOfTheLeaderIsNoColdStart) {
  const SeedRun run = [](std::uint64_t seed) { return run_with_twins(seed, 1, 60s); };
  expect_no_violation(4, run, {});
  expect_bugs_found(4, run, {{PLANTED_BUG(failover, one_restart_suffices), "without its key"}});
}

TEST(FailsafeCase, TwinsOfAllHostsAreNoColdStartWhileTheLeaderLives) {
  const SeedRun run = [](std::uint64_t seed) { return run_with_twins(seed, 2, 0s); };
  expect_no_violation(4, run, {});
  expect_bugs_found(4, run, {{PLANTED_BUG(failover, trusts_restarts_at_once), "without its key"}});
}

TEST(FailsafeCase, TheSuccessorWaitsWhileADemotionIsRepeated) {
  for (const bool is_forced : {false, true}) {
    expect_failsafe_case(
        [is_forced](CalmFailsafeSite& site) {
          site.failing_demotions = 3;
          site.hosts[0].starts_at = Instant::max();
          is_forced ? site.hand_over_to(site.hosts[1], true) : site.hosts[0].process->quit();
          site.advance(8s);
          site.expect(site.leader() != nullptr && site.leader() != &site.hosts[0], "another leads");
        },
        {{PLANTED_BUG(failover, leaves_at_first_failure), "acts without its key"}});
  }
}

TEST(FailsafeCase, TheLeaderEntersAgainIfTheOutageEndsWithAWipedStore) {
  for (const bool has_same_id : {false, true}) {
    expect_failsafe_case([has_same_id](CalmFailsafeSite& site) {
      site.server.go_away(30s);
      site.advance(29s);
      site.has_lost_store = true;
      wipe_store(site.server, has_same_id);
      site.advance(30s);
      site.expect(site.hosts[0].promotions == 1 && site.hosts[0].demotions == 0, "it goes on");
      site.expect_followed();
    });
  }
}

void expect_leader_outlasts_restore(CalmFailsafeSite& site, const ModelStore& backup) {
  const FailsafeHost* leader = site.leader();
  ASSERT_NE(leader, nullptr);
  const int demotions = leader->demotions;
  site.server.go_away(30s);
  site.advance(29s);
  site.has_lost_store = true;
  restore_store(site.server, backup, false);
  site.advance(30s);
  site.expect(leader->demotions == demotions, "it goes on");
  for (const FailsafeHost& host : site.hosts) {
    site.expect(&host == leader || host.follows == leader->acts_on, "everybody follows");
  }
}

TEST(FailsafeCase, TheLeaderStaysIfARestoreBringsBackTheKeysOfEarlierSessions) {
  const auto play = [](CalmFailsafeSite& site) {
    // By default, a candidate of the library cannot pause.
    site.hosts[1].config.service.may_pause = false;
    site.hosts[1].process->quit();
    site.advance(30s);
    const ModelStore backup = site.server.store();
    site.server.go_away(30s);
    site.advance(60s);
    expect_leader_outlasts_restore(site, backup);
  };
  expect_failsafe_case(play, {{PLANTED_BUG(failover, waits_for_restored_lease), "it goes on"}});
}

TEST(FailsafeCase, TheLeaderStaysIfARestoreBringsBackTheKeysOfEarlierProcesses) {
  const auto play = [](CalmFailsafeSite& site) {
    const ModelStore backup = site.server.store();
    for (FailsafeHost& host : site.hosts) {
      host.config.is_gone = [](const std::string&, std::int64_t) { return true; };
      host.process->quit();
      site.advance(30s);
    }
    expect_leader_outlasts_restore(site, backup);
  };
  expect_failsafe_case(play, {{PLANTED_BUG(failover, waits_for_predecessors_lease), "it goes on"}});
}

TEST(FailsafeCase, TheLeaderStaysIfARestoreBringsBackTheKeyOfAnEarlierLeader) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    const ModelStore backup = site.server.store();
    site.hand_over_to(site.hosts[1], false);
    site.advance(30s);
    expect_leader_outlasts_restore(site, backup);
  });
}

TEST(FailsafeCase, UnderCopiesNobodyDetachesFromALeaderThatHasPromises) {
  const SeedRun run = [](std::uint64_t seed) {
    CalmFailsafeSite site(seed, 2);
    site.cut_from_store(site.hosts[0], 32s);
    site.server.go_away(30s);
    site.advance(50s);
    site.expect(site.hosts[0].promotions == 1 && site.hosts[0].demotions == 0, "it goes on");
    site.expect(site.hosts[1].detachments + site.hosts[2].detachments == 0, "nobody detaches");
    site.cut_from_store(site.hosts[0], 90s);
    site.server.go_away(30s);
    site.advance(50s);
    site.expect(site.leader() != nullptr && site.leader()->detachments > 0,
                "a replica detaches and leads once its promise has ended");
    return site.report;
  };
  expect_no_violation(4, run, {});
}

TEST(FailsafeCase, AFollowerThatHasMissedTheNewTermStaysInSync) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    site.cut_from_store(site.hosts[0], 30s);
    site.cut_from_store(site.hosts[1], 32s);
    site.cut_from_store(site.hosts[2], 32s);
    site.advance(31900ms);
    site.expect(site.hosts[0].promotions == 1, "it has a new term");
    site.lose_for_good(site.hosts[0]);
    site.hosts[1].process->freeze(15s);
    site.hosts[2].process->freeze(15s);
    site.advance(45s);
    site.expect(site.leader() != nullptr, "a follower leads");
  });
}

TEST(FailsafeCase, ALeaderThatAloneIsCutOffFailsOverInTheUsualTime) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.link_faults.forged = 100;
        site.cut_from_store(site.hosts[0], 60s);
        site.advance(CalmFailsafeSite::kTtl + 2s);
        site.expect(site.leader() != nullptr && site.leader() != &site.hosts[0], "another leads");
      },
      {{PLANTED_BUG(failover, promises_with_cluster)},
       {PLANTED_BUG(failover, trusts_any_message), "without a promise"}});
}

TEST(FailsafeCase, TheLeaderIsDemotedIfOnePeerFallsSilent) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        restart_store(site.server, 60s);
        site.advance(20s);
        site.cut_link(site.hosts[2], site.hosts[0], 15s);
        site.advance(CalmFailsafeSite::kTtl);
        site.expect(site.leader() == nullptr, "it is demoted");
        site.advance(25s);
        site.expect(site.leader() == nullptr, "a deadline that has passed does not move");
        site.advance(30s);
        site.expect(site.leader() != nullptr, "somebody leads when the cluster is back");
      },
      {{PLANTED_BUG(failover, one_promise_suffices)}});
}

TEST(FailsafeCase, ReplayedMessagesAchieveNothing) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.link_faults.replayed = 100;
        site.server.go_away(60s);
        site.advance(20s);
        site.expect(site.leader() == &site.hosts[0], "the leader is in office");
        site.lose_for_good(site.hosts[1]);
        site.advance(20s);
      },
      {{PLANTED_BUG(failover, answers_old_question), "replayed"},
       {PLANTED_BUG(failover, promise_from_receipt), "without a promise"}});
}

TEST(FailsafeCase, ANewProcessKeepsThePromiseOfItsPredecessor) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.cut_from_store(site.hosts[0], 60s);
        site.cut_from_store(site.hosts[2], 60s);
        site.cut_from_store(site.hosts[1], 30s);
        site.advance(30s);
        site.hosts[1].process->kill();
        site.advance(25s);
        site.expect(site.leader() == &site.hosts[1], "the new process leads in the end");
      },
      {{PLANTED_BUG(failover, forgets_predecessors_promise), "two leaders"}});
}

TEST(FailsafeCase, ALeaderWhoseKeyWasDeletedGetsNoPromise) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.has_lost_store = true;
        site.hosts[1].process->set_healthy(false);
        site.hosts[2].process->set_healthy(false);
        site.cut_from_store(site.hosts[0], 60s);
        site.apply(Delete{.key = site.hosts[0].acts_on});
        site.advance(500ms);
        site.server.go_away(60s);
        site.advance(CalmFailsafeSite::kTtl);
        site.expect(site.leader() == nullptr, "it is demoted");
      },
      {{PLANTED_BUG(failover, promises_after_term)}});
}

TEST(FailsafeCase, TheLeaderAlsoAsksWhomItMayJustHaveListed) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.cut_from_store(site.hosts[2], 20s);
        site.advance(19s);
        const Instant limit = site.world.now() + 20s;
        while (site.snapshot().roster.value().peers.size() < 2 && site.world.step(limit)) {
        }
        site.cut_from_store(site.hosts[0], 60s);
        site.cut_from_store(site.hosts[1], 60s);
        site.advance(25s);
        site.expect(site.leader() == &site.hosts[2], "the newly listed one leads");
      },
      {{PLANTED_BUG(failover, asks_stored_roster_only)}});
}

TEST(FailsafeCase, AnUnlistedCandidateWaitsUntilThePromisesHaveEnded) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.hosts[1].process->set_healthy(false);
        site.cut_from_store(site.hosts[2], 35s);
        site.advance(20s);
        site.cut_from_store(site.hosts[0], 90s);
        site.cut_from_store(site.hosts[1], 30s);
        site.advance(50s);
        site.expect(site.leader() == &site.hosts[2], "the unlisted one leads in the end");
      },
      {{PLANTED_BUG(failover, releases_early), "two leaders", FoundBy::assertion}});
}

TEST(FailsafeCase, TheModeIsOffWhileAnAbsentCandidateLacksIt) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.hosts[2].has_flag = false;
        site.hosts[2].process->quit();
        site.advance(5s);
        site.cut_from_store(site.hosts[2], 40s);
        site.advance(20s);
        site.cut_from_store(site.hosts[0], 60s);
        site.cut_from_store(site.hosts[1], 60s);
        site.advance(40s);
      },
      {{PLANTED_BUG(failover, overlooks_missing_flag), "two leaders"}});
}

// The model of the store cannot take writes while it delays renewals, so this case has no store.
TEST(FailsafeCase, TheRosterChangesOnlyWhileTheLeaseOutlastsThePromises) {
  const SeedRun run = [](std::uint64_t) {
    const Instant now{1h};
    election::PromiseSeeker seeker({.term = 7, .secret = "secret", .ttl = 10s}, 1s, false);
    election::Snapshot snapshot;
    snapshot.ineligible.push_back({.failsafe = {.address = "b:1", .run = 1}});
    seeker.observe(now, snapshot);
    snapshot.roster = seeker.take_roster_to_write(now + 8s);
    snapshot.roster_revision = 1;
    snapshot.ineligible.push_back({.failsafe = {.address = "c:1", .run = 2}});
    seeker.observe(now, snapshot);
    const election::FailsafeMessage promise{election::FailsafeMessage::Kind::promise, 1, now};
    seeker.on_answer(promise.seal("secret"));
    SimReport report;
    if (seeker.take_roster_to_write(now + 8s)) report.violations.emplace_back("it lists c early");
    if (!seeker.take_roster_to_write(now + 9s)) report.violations.emplace_back("it never lists c");
    return report;
  };
  expect_bugs_found(1, run, {{PLANTED_BUG(failover, lists_beyond_lease), "early"}});
}

TEST(FailsafeCase, ForceDoesNotOverrideAPromise) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    site.cut_from_store(site.hosts[0], 60s);
    site.server.go_away(30s);
    site.advance(31s);
    site.hand_over_to(site.hosts[1], true);
    site.advance(3s);
    site.expect(site.leader() == &site.hosts[0], "the leader is still in office");
    site.advance(15s);
    site.expect(site.leader() != nullptr && site.leader() != &site.hosts[0], "another leads");
  });
}

TEST(FailsafeCase, AnUnlistedCandidateNeedsForceIfAllOthersAreGone) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    site.cut_from_store(site.hosts[2], 20s);
    site.advance(19s);
    site.lose_for_good(site.hosts[0]);
    site.lose_for_good(site.hosts[1]);
    site.advance(40s);
    site.expect(site.leader() == nullptr, "nobody leads");
    site.hand_over_to(site.hosts[2], true);
    site.advance(3s);
    site.expect(site.leader() == &site.hosts[2], "the forced one leads");
  });
}

TEST(FailsafeCase, AnUnlistedCandidateLeadsOnTheWordOfAListedOne) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    site.hosts[1].process->set_healthy(false);
    site.cut_from_store(site.hosts[2], 20s);
    site.advance(15s);
    site.lose_for_good(site.hosts[0]);
    site.advance(30s);
    site.expect(site.leader() == &site.hosts[2], "the unlisted one leads");
  });
}

TEST(FailsafeCase, ACandidateRemembersARosterThatTheStoreHasLost) {
  expect_failsafe_case(
      [](CalmFailsafeSite& site) {
        site.cut_from_store(site.hosts[2], 40s);
        site.advance(20s);
        site.cut_from_store(site.hosts[0], 60s);
        site.cut_from_store(site.hosts[1], 60s);
        site.advance(15s);
        site.has_lost_store = true;
        wipe_store(site.server, false);
        site.advance(60s);
        site.expect(site.hosts[0].demotions == 0, "the leader is not demoted");
        site.expect_followed();
      },
      {{PLANTED_BUG(failover, forgets_lost_roster), "two leaders"}});
}

TEST(FailsafeCase, TheRosterSaysWhyTheModeWouldFail) {
  expect_failsafe_case([](CalmFailsafeSite& site) {
    const auto expect_fault = [&](FailsafeFault fault, const std::string& subject) {
      site.advance(2 * CalmFailsafeSite::kTtl);
      const election::Roster roster = site.snapshot().roster.value();
      site.expect(roster.fault == fault && roster.subject == subject,
                  "the roster names " + subject);
    };
    site.cut_link(site.hosts[0], site.hosts[1], 2 * CalmFailsafeSite::kTtl);
    expect_fault(FailsafeFault::silent, "host-1");
    expect_fault(FailsafeFault::none, "");
    site.lose_for_good(site.hosts[1]);
    site.lose_for_good(site.hosts[2]);
    expect_fault(FailsafeFault::alone, "");
    site.hosts[2].has_flag = false;
    site.hosts[2].starts_at = {};
    expect_fault(FailsafeFault::lacks_flag, "host-2");
  });
}

}  // namespace
}  // namespace conclave::sim
