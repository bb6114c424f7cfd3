// What each release has stored opens whole: its data directories, its snapshot, its recipes' keys
// and its hosts' state files.

#include <algorithm>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <sstream>
#include <string>
#include <tuple>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "conclave/election/leader_cache.h"
#include "conclave/shards/shard_member.h"

#include "tests/releases/release_list.h"
#include "tests/support/conclave_cluster.h"
#include "tests/system/faults/command.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using ::testing::Combine;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::UnorderedElementsAreArray;
using ::testing::Values;
using ::testing::ValuesIn;

std::vector<std::string> words_of(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), {}};
}

// Each value that was recorded must be at its place, and no list may have grown.
void expect_has_all_of(const json& recorded, const json& now, const std::set<std::string>& varying,
                       const std::string& place) {
  if (recorded.is_object()) {
    for (const auto& [name, value] : recorded.items()) {
      ASSERT_TRUE(now.contains(name)) << place << " has lost " << name;
      if (!varying.contains(name)) expect_has_all_of(value, now[name], varying, place + name + ".");
    }
  } else if (recorded.is_array()) {
    ASSERT_TRUE(now.is_array() && now.size() == recorded.size()) << place << " is " << now;
    for (std::size_t i = 0; i < recorded.size(); ++i) {
      expect_has_all_of(recorded[i], now[i], varying, place + std::to_string(i) + ".");
    }
  } else {
    EXPECT_EQ(now, recorded) << place;
  }
}

// The samples of 0.8 have a lease of 10 s without keys, which rightly expires during a slow test.
void leave_out_short_lease(json& leases) {
  json others = json::array();
  for (const json& lease : leases) {
    if (lease.value("id_hex", "") != "041ca9c8ce33b0a2") others.push_back(lease);
  }
  leases = others;
}

// The parameters name a release, and a data directory of its samples or their snapshot.
class Samples : public ::testing::TestWithParam<std::tuple<std::string, std::string>> {
 protected:
  void SetUp() override {
    const std::string archive = of_release("samples.tar.gz");
    Process unpack({CONCLAVE_CMAKE, "-E", "chdir", samples_.path(), CONCLAVE_CMAKE, "-E", "tar",
                    "xf", archive},
                   samples_.path() / "unpack.log");
    ASSERT_EQ(unpack.wait(), 0) << unpack.output();
    if (is_snapshot()) {
      const Ended restored =
          run("snapshot restore " + sample("snapshot") + " --keep-revisions --data-dir " +
              cluster_.data_dir(0).string() + " --name " + cluster_.name(0) +
              " --initial-advertise-peer-urls " + cluster_.peer_url(0) + " --initial-cluster " +
              cluster_.initial_cluster());
      ASSERT_EQ(restored.status, 0) << restored.output;
    } else {
      std::filesystem::rename(sample(std::get<1>(GetParam())), cluster_.data_dir(0));
    }
    cluster_.add_flags({"--auto-compaction-retention", "0"});
    cluster_.ask_as("root", "secret");
    start();
  }

  void start() {
    cluster_.start(0);
    ASSERT_TRUE(wait_until([&] { return run("get any").status == 0; })) << cluster_.log(0);
  }

  static std::string release() { return std::get<0>(GetParam()); }
  static std::string of_release(const std::string& name) {
    return CONCLAVE_SAMPLES_DIR "/" + release() + "/" + name;
  }
  static bool is_snapshot() { return std::get<1>(GetParam()) == "snapshot"; }
  std::string sample(const std::string& name) const { return samples_.path() / name; }

  // The command gets `line`, cut at its spaces. It runs `script`, if there is one.
  Ended run(const std::string& line, const std::string& script = "",
            const std::string& user = "root:secret") {
    std::vector<std::string> words =
        words_of("--command-timeout 60s --endpoints " + cluster_.endpoint(0) + " " + line);
    if (!user.empty()) words.insert(words.begin(), {"--user", user});
    if (!script.empty()) words.insert(words.end(), {"--", "sh", "-c", script});
    return command_.run(words);
  }

  // Runs a line of the shell as the host that wrote the state files, in the folder of the samples.
  Ended run_on_host(const std::string& line) {
    const std::string as_host = CONCLAVE_SAMPLES_DIR "/as_sample_host.sh";
    const std::string path = "PATH=" CONCLAVE_BIN_DIR ":/usr/bin:/bin";
    Process process({as_host, "env", "-C", samples_.path(), path, "CONCLAVE_USER=root:secret",
                     "CONCLAVE_ENDPOINTS=" + cluster_.endpoint(0), "sh", "-c", line},
                    samples_.path() / ("host-" + std::to_string(++host_runs_)));
    const int status = process.wait();
    return {WIFEXITED(status) ? WEXITSTATUS(status) : -1, process.output()};
  }

  // The start of a shell line with which a sample's host goes on in that plan.
  std::string rollout_run(const std::string& plan) {
    const bool has_own_folder = std::filesystem::exists(sample("host/" + plan));
    const std::string folder = has_own_folder ? "host/" + plan : "host";
    return "conclave rollout run " + plan + " --state-dir " + folder +
           " --boot-id-file boot-id --settle 0 ";
  }

  void expect_recorded_answers() {
    std::set<std::string> varying{"age_ms",   "ttl",      "raft_term",
                                  "revision", "Endpoint", "estimated_end_ms"};
    if (is_snapshot()) varying.insert({"cluster_id", "member_id"});
    std::ifstream answers(of_release("answers.txt"));
    int compared = 0;
    for (std::string line, answer; std::getline(answers, line) && std::getline(answers, answer);) {
      const Ended ended = run(line + " -w json");
      ASSERT_EQ(ended.status, 0) << line << ": " << ended.output;
      json recorded = json::parse(answer);
      // Since 0.3, a plan names its cluster, and a restore into another one pauses it.
      const bool names_cluster = release() != "0.1" && release() != "0.2";
      if (is_snapshot() && names_cluster && line.starts_with("rollout status")) {
        recorded["paused"] = true;
        recorded.erase("obstacles");
        recorded.erase("also_admissible");
        // What a host was doing at the time of the snapshot is no longer known to be true.
        for (json& host : recorded["hosts"]) {
          if (host.value("activity", "").empty() || !host.value("holds_permit", false)) continue;
          host["activity"] = "restored";
          host["note"] = "no word since a restore";
        }
      }
      json now = json::parse(ended.output);
      if (line == "lease list") {
        leave_out_short_lease(recorded["leases"]);
        leave_out_short_lease(now["leases"]);
      }
      expect_has_all_of(recorded, now, varying, line + ": ");
      ++compared;
    }
    EXPECT_EQ(compared, releases_since(release()).at(0).answers);
  }

  void revoke_leases_below(const std::string& prefix) {
    const auto keys = cluster_.client().get(Get{.key = prefix, .range_end = prefix + "\xff"});
    ASSERT_TRUE(keys) << keys.error().message;
    std::set<LeaseId> leases;
    for (const KeyValue& kv : keys->kvs) leases.insert(kv.lease);
    leases.erase(0);
    ASSERT_FALSE(leases.empty());
    for (const LeaseId lease : leases) ASSERT_TRUE(cluster_.client().revoke(lease));
  }

  void expect_queues_go_on() {
    EXPECT_EQ(run("lock deploy --timeout 0", "true").status, 120);
    EXPECT_EQ(run("elect --leader master").output, "leader\n");
    EXPECT_EQ(run("lock deploy --break 20 --force").status, 0);
    EXPECT_EQ(run("lock deploy --timeout 0", "true").status, 120);
    revoke_leases_below("deploy/");
    EXPECT_EQ(run("lock deploy", "[ $CONCLAVE_FENCE -gt 55 ]", "ann:secret").status, 0);
  }

  void expect_semaphores_go_on() {
    const std::string show = CONCLAVE_BIN_DIR "/conclave --user root:secret checkpoint get";
    EXPECT_EQ(run("semaphore backups --timeout 0", "true").status, 120);
    EXPECT_EQ(run("semaphore upgrades --timeout 0 --zone rack-1", "true").status, 120);
    revoke_leases_below("+sem/upgrades/");
    EXPECT_THAT(
        run("semaphore upgrades --id durable --zone rack-2 --durable --resume", show).output,
        HasSubstr("rebooting"));
    EXPECT_THAT(run("semaphore upgrades --id failed --zone rack-1", show).output,
                HasSubstr("early"));
  }

  void expect_shards_go_on() {
    Session session = Session::open(cluster_.client(), {.ttl = 60s}).value();
    const ShardMember member =
        ShardMember::join(session, "work", {.shards = 4, .name = "second", .join_delay = 0ms})
            .value();
    EXPECT_FALSE(member.next({}, {}, BootClock::now() + 300ms)) << "the first member has them all";
    const auto keys =
        cluster_.client().get(Get{.key = "+shards/", .range_end = "+shards0"}).value();
    const auto of_first = std::ranges::find_if(
        keys.kvs, [&](const KeyValue& kv) { return kv.lease != 0 && kv.lease != session.lease(); });
    ASSERT_NE(of_first, keys.kvs.end());
    ASSERT_TRUE(cluster_.client().revoke(of_first->lease));
    EXPECT_TRUE(wait_until([&] { return member.shards().size() == 4; }));
  }

  void expect_mirrors_go_on() {
    ASSERT_EQ(run("put key0 changed").status, 0);
    ASSERT_EQ(run("del key1").status, 0);
    const Ended to_cluster =
        run("mirror key --once --dest-prefix copy/ --dest-user root:secret "
            "--to " +
            cluster_.endpoint(0));
    EXPECT_EQ(to_cluster.status, 0) << to_cluster.output;
    EXPECT_EQ(run("get --prefix copy/").output, "copy/0\nchanged\ncopy/2\nvalue12\n");
    const Ended to_files = run("mirror key --once --to " + sample("mirrored/"));
    EXPECT_EQ(to_files.status, 0) << to_files.output;
    std::string copied;
    std::ifstream(sample("mirrored/0")) >> copied;
    EXPECT_EQ(copied, "changed");
    EXPECT_FALSE(std::filesystem::exists(sample("mirrored/1")));
  }

  TempDir samples_;
  int host_runs_ = 0;
  Command command_;
  ConclaveCluster cluster_{1, {100, 1000}, nullptr, ConclaveCluster::Start::later};
};

class SamplesSince02 : public Samples {};
class SamplesSince03 : public Samples {};
class SamplesSince04 : public Samples {};
class SamplesSince05 : public Samples {};
class SamplesSince06 : public Samples {};
class SamplesSince07 : public Samples {};
class SamplesSince08 : public Samples {};
class SamplesSince09 : public Samples {};
class SamplesSince010 : public Samples {};
class SamplesSince011 : public Samples {};
class RestoredSamples : public Samples {};

// The test of a release's data directory "killed" is named Release05_killed.
std::string name_of_sample(const ::testing::TestParamInfo<Samples::ParamType>& info) {
  const auto& [release, store] = info.param;
  return test_name_of(release) + "_" + store;
}

auto since(const std::string& first) {
  return ValuesIn(versions_since(first));
}

INSTANTIATE_TEST_SUITE_P(Of, Samples,
                         Combine(since("0.1"), Values("killed", "stopped", "snapshot")),
                         name_of_sample);
// A rollout in a restored cluster is another matter, which has tests of its own.
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince02, Combine(since("0.2"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince03, Combine(since("0.3"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince04, Combine(since("0.4"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince05, Combine(since("0.5"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince06, Combine(since("0.6"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince07, Combine(since("0.7"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince08, Combine(since("0.8"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince09, Combine(since("0.9"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince010, Combine(since("0.10"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, SamplesSince011, Combine(since("0.11"), Values("killed")),
                         name_of_sample);
INSTANTIATE_TEST_SUITE_P(Of, RestoredSamples,
                         Combine(since("0.11"), Values("unstarted", "restored")), name_of_sample);

TEST_P(Samples, OpenWholeAndAgainAfterARestart) {
  expect_recorded_answers();
  EXPECT_EQ(cluster_.client().get(" late").value().kvs.size(), is_snapshot() ? 0U : 1U);
  EXPECT_THAT(run("get key0", "", "ann:secret").output, HasSubstr("permission denied"));
  EXPECT_THAT(run("get key0", "", "").output, HasSubstr("user name is empty"));
  EXPECT_THAT(run("get key0 --rev 5").output, HasSubstr("compacted"));
  cluster_.kill(0);
  ASSERT_NO_FATAL_FAILURE(start());
  expect_recorded_answers();
}

TEST_P(Samples, EachRecipeGoesOnFromItsKeys) {
  expect_queues_go_on();
  expect_semaphores_go_on();
  expect_shards_go_on();
  // A restored cluster is another source.
  if (!is_snapshot()) expect_mirrors_go_on();
  EXPECT_EQ(run("once report --every 1h", "true").status, 0);
  EXPECT_THAT(run("once --list -w json").output, HasSubstr(R"("number":2,)"));
}

TEST_P(SamplesSince02, TokensReadersCandidatesAndOverridesGoOn) {
  std::string token;
  std::ifstream(sample("token")) >> token;
  EXPECT_EQ(run("lock cache --timeout 0", "true").status, 120);
  EXPECT_EQ(run("lock orders --renew " + token).status, 0);
  EXPECT_EQ(run("unlock orders " + token).status, 0);
  EXPECT_EQ(run("lock cache --timeout 0", "true").status, 0);
  EXPECT_EQ(run("lock schema --timeout 0", "true").status, 120);
  EXPECT_EQ(run("lock schema --shared --timeout 0", "true").status, 0);
  EXPECT_EQ(run("elect --leader db").output, "ranked-leader\n");
  EXPECT_EQ(run("override --host 127.0.0.2 --clear").status, 0);
  EXPECT_THAT(run("discover tagged --tag blue -w json").output, HasSubstr(R"("weight":3)"));
}

TEST_P(SamplesSince02, ARenderedFileIsKnownByItsRecord) {
  const std::string render = "render " + sample("rendered/template") + " " +
                             sample("rendered/file") + " --prefix key --once";
  ASSERT_EQ(run("put key0 changed").status, 0);
  EXPECT_EQ(run(render).output, "") << "it is render's own, so no copy is saved";
  ASSERT_EQ(run("del key0").status, 0);
  EXPECT_EQ(run(render).status, 1);
}

TEST_P(SamplesSince02, HostsGoOnFromTheirStateFiles) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const auto expect_end = [this](const std::string& line, int status, const auto& output) {
    const Ended ended = run_on_host(line);
    EXPECT_EQ(ended.status, status) << line << ": " << ended.output;
    EXPECT_THAT(ended.output, output) << line;
  };
  revoke_leases_below("+sem/pinned/");
  expect_end(
      "conclave semaphore pinned --id web-1 --durable --pinned --state-dir host --resume "
      "-- conclave checkpoint get",
      0, HasSubstr("pinned-step"));
  const std::string host = rollout_run("upgrades") + "--timeout 60 --id ";
  const auto runs_nothing = Not(HasSubstr("has-run"));
  ASSERT_EQ(run_on_host("echo after > boot-id").status, 0);
  expect_end(host + "done -- echo has-run", 0, runs_nothing);
  expect_end(host + "skipped -- echo has-run", 0, runs_nothing);
  expect_end(host + "failed -- echo has-run", 1, runs_nothing);
  expect_end(host + "rebooting --zone rack-1 --reboot -- echo has-run", 0, runs_nothing);
  expect_end(host + "interrupted -- conclave checkpoint get", 0, HasSubstr("half-way"));
  expect_end(host + "new -- echo has-run", 0, HasSubstr("has-run"));
  expect_end(rollout_run("upgrades") + "--id held --timeout 0 -- echo has-run", 120, runs_nothing);
  EXPECT_THAT(run("rollout status upgrades -w json").output, HasSubstr(R"("done":4,"running":0)"));
}

TEST_P(SamplesSince03, RememberedTermsKeepAReplicaThatLagsFromLeading) {
  const auto campaign = [this](const std::string& value, int position, int timeout_s) {
    std::ofstream(sample("position")) << "#!/bin/sh\necho " << position << "\n";
    std::filesystem::permissions(sample("position"), std::filesystem::perms::owner_all);
    return run("elect cold " + value + " --ttl 10 --max-lag 100 --priority-from " +
                   sample("position") + " --timeout " + std::to_string(timeout_s),
               "true");
  };
  EXPECT_EQ(campaign("first", 4000, 12).status, 120) << "the last leader had reached 5000";
  const Ended current = campaign("second", 5000, 60);
  EXPECT_EQ(current.status, 0) << current.output;
  EXPECT_EQ(json::parse(run("elect cold --history -w json").output)["terms"].size(), 3U);
}

TEST_P(SamplesSince03, APauseHoldsUntilItIsResumed) {
  for (const char* prefix : {"paused/", "+elect/paused/"}) revoke_leases_below(prefix);
  const std::string campaign = "elect paused third --ttl 10 --timeout ";
  const Ended waiting = run(campaign + "3 --priority 5000", "true");
  EXPECT_EQ(waiting.status, 120) << waiting.output;
  EXPECT_THAT(run("elect paused --list").output, HasSubstr("paused"));
  const Ended resumed = run("elect paused --resume --force --timeout 60");
  EXPECT_EQ(resumed.status, 0) << resumed.output;
  EXPECT_EQ(json::parse(run("elect paused --list -w json").output).at("paused"), false);
}

TEST_P(SamplesSince03, GuardedPlansKeepTheirGuardsAndDrainsEnd) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const auto upgrade = [this](const std::string& rollout, const std::string& flags) {
    return run_on_host(rollout_run(rollout) + flags + " -- echo has-run");
  };
  const std::string third = "--id g3 --drain-host 127.0.1.3 --drain-time 10ms --timeout ";
  EXPECT_THAT(upgrade("guarded", third + "0").output, HasSubstr("keep-up guarded=2"));
  EXPECT_THAT(upgrade("guarded", "--id other --drain-host 127.0.1.4 --timeout 0").output,
              HasSubstr("not in the list"));
  EXPECT_THAT(upgrade("soaking", "--id s2 --until true --timeout 0").output, HasSubstr("soaks"));

  ASSERT_EQ(run_on_host("echo after > boot-id").status, 0);
  const Ended rebooted = upgrade("guarded", "--id g2 --drain-host 127.0.1.2 --reboot --timeout 60");
  EXPECT_EQ(rebooted.status, 0) << rebooted.output;
  EXPECT_THAT(rebooted.output, Not(HasSubstr("has-run")));
  EXPECT_THAT(run("discover guarded -w addr").output, HasSubstr("127.0.1.2:80"));
  EXPECT_THAT(upgrade("guarded", third + "60").output, HasSubstr("has-run"));
  EXPECT_THAT(run("rollout status guarded -w json").output, HasSubstr(R"("outcome":"succeeded")"));
}

TEST_P(SamplesSince04, TheDrainOfACandidatesMachineEndsAfterItsBoot) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const std::string drains = "get --keys-only --prefix +elect/copied/s/drain/";
  EXPECT_NE(run(drains).output, "");
  const Ended rebooted =
      run_on_host("echo after > boot-id && " + rollout_run("patches") +
                  "--id p3 --drain-host 127.0.2.3 --reboot --timeout 60 -- false");
  EXPECT_EQ(rebooted.status, 0) << rebooted.output;
  EXPECT_EQ(run(drains).output, "");
}

TEST_P(SamplesSince04, AHolderIsNotForgottenWhileNobodyLeads) {
  revoke_leases_below("+elect/copied/");
  EXPECT_THAT(run("elect copied --forget 127.0.2.2:5432").output,
              HasSubstr("may have acknowledged writes"));
}

TEST_P(SamplesSince04, TheAgentAnnouncesItsServicesAgain) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  revoke_leases_below("+svc/shop/");
  const Ended ended = run_on_host(R"sh(
      conclave catalog --listen 127.0.0.1:0 --agent agent --advertise 127.0.3.1 \
        --copy registry-copy &
      for _ in $(seq 600); do
        kill -0 $! && [ "$(conclave discover shop 2>&1 | grep -c shop-)" != 2 ] || break
        sleep 0.1
      done
      conclave discover shop -w json
      kill -9 $!)sh");
  for (const char* part : {"shop-1@127.0.3.1:81", R"("weight":7)", R"(["blue"])", "colour",
                           "shop-2@127.0.3.2:82", "draining"}) {
    EXPECT_THAT(ended.output, HasSubstr(part));
  }
}

TEST_P(SamplesSince05, ATransientLimitLastsAsLongAsItsHolder) {
  EXPECT_EQ(run("semaphore order-7 --limit 1 --transient --timeout 0", "true").status, 120);
  revoke_leases_below("+sem/order-7/");
  EXPECT_EQ(run("semaphore order-7 --limit 2 --transient --timeout 60", "true").status, 0);
}

TEST_P(SamplesSince05, OnlyACandidateOfTheLastLeadersHistoryLeads) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const auto campaign = [](const std::string& history) {
    return "conclave elect renumbered second --ttl 10 --max-lag 100 --on-follower true "
           "--timeout 60 --priority-from 'echo history " +
           history + " >> $CONCLAVE_REPORT; echo 10' -- true";
  };
  const Ended other = run_on_host(campaign("old") + R"sh( &
      until conclave get --prefix +elect/renumbered/c/ | grep reason=out-of-sync; do
        kill -0 $! || exit
        sleep 0.1
      done
      kill $! && wait)sh");
  EXPECT_EQ(other.status, 0) << other.output;
  const Ended same = run_on_host(campaign("new"));
  EXPECT_EQ(same.status, 0) << same.output;
}

TEST_P(SamplesSince05, APermitKeepsItsGroupBusyUntilItsHostIsRetired) {
  const std::string upgrade =
      "rollout run kernels --id k2 --drain-host 127.0.4.2 --drain-time 10ms --state-dir " +
      sample("k2") + " --timeout ";
  const Ended refused = run(upgrade + "0", "true");
  EXPECT_EQ(refused.status, 120);
  EXPECT_THAT(refused.output, HasSubstr("while k3 holds a permit"));
  ASSERT_EQ(run("rollout retire kernels k3").status, 0);
  const Ended admitted = run(upgrade + "60", "true");
  EXPECT_EQ(admitted.status, 0) << admitted.output;
}

TEST_P(SamplesSince05, ACopyIsReadWithItsJournalAndThenReplaced) {
  const std::string discover = "discover many -w addr --copy " + sample("large-copy");
  const auto listed_in_outage = [&] {
    cluster_.kill(0);
    std::vector<std::string> words = words_of(run(discover).output);
    std::erase_if(words, [](const std::string& word) { return !word.starts_with("127.0.5."); });
    return words;
  };
  // The file has the instances 1 to 120. Its journal removes the first, and adds another.
  std::vector<std::string> addresses;
  for (int id = 2; id <= 121; ++id) addresses.push_back("127.0.5." + std::to_string(id) + ":80");
  EXPECT_THAT(listed_in_outage(), UnorderedElementsAreArray(addresses));

  ASSERT_NO_FATAL_FAILURE(start());
  ASSERT_EQ(run("put +svc/many/200/instance address=127.0.5.200:80").status, 0);
  // On a busy machine, the command may answer from its copy before the cluster has answered.
  ASSERT_TRUE(wait_until([&] { return run(discover).output == "127.0.5.200:80\n"; }));
  EXPECT_THAT(listed_in_outage(), ElementsAre("127.0.5.200:80"));
}

TEST_P(SamplesSince06, ALeaderThatWentOnAloneIsAwaitedUntilItsReplicaHasCaughtUp) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  revoke_leases_below("+elect/alone/");
  const Ended ended = run_on_host(R"sh(
      await() {
        for _ in $(seq 600); do eval "$1" && return; sleep 0.1; done
        echo "not in time: $1" && exit 1
      }
      campaign() {
        echo $2 > position-$1; echo $3 > copies-$1
        conclave elect alone 127.0.6.$1:5432 --ttl 10 --stay --copies 2 \
          --priority-from "cat position-$1" \
          --check "echo copies \$(cat copies-$1) >> \$CONCLAVE_REPORT" \
          --set-copies "echo \$CONCLAVE_WANTED_COPIES > copies-$1" \
          --on-leader "touch leads-$1" --on-follower true --on-demote true --on-detach true &
        started="$started $!"
      }
      trap 'kill $started; wait' EXIT
      hostname elsewhere
      campaign 2 5000 2
      await 'conclave elect alone --list -w json | grep -q "aside...{.*unreplicated_writes..true"'
      conclave elect alone --hand-over 127.0.6.2:5432 && exit 1
      campaign 1 6000 1
      await 'test -e leads-1'
      echo 6000 > position-2
      await 'grep -qx 2 copies-1'
      await '! conclave get --prefix +elect/alone/ | grep -q "stand_in\|s/alone"'
      test ! -e leads-2)sh");
  EXPECT_EQ(ended.status, 0) << ended.output;
}

TEST_P(SamplesSince06, AnInstanceServesWhenTheDrainsOfBothPlansHaveEnded) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  ASSERT_EQ(run("rollout retire firmware t1").status, 0);
  EXPECT_THAT(run("discover twice -w addr").output, Not(HasSubstr("127.0.7.1:80")));
  ASSERT_EQ(run("rollout forgive packages").status, 0);
  ASSERT_EQ(run("rollout retry packages t1").status, 0);
  const Ended repaired =
      run_on_host(rollout_run("packages") +
                  "--id t1 "
                  "--drain-host 127.0.7.1 --drain-time 10ms --timeout 60 -- true");
  EXPECT_EQ(repaired.status, 0) << repaired.output;
  EXPECT_EQ(run("discover twice -w addr").output, "127.0.7.1:80\n");
}

TEST_P(SamplesSince06, ADrainByFingerprintEndsAfterTheMachinesBoot) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  EXPECT_EQ(run("discover bridged -w addr").output, "172.17.0.1:81\n");
  const Ended rebooted =
      run_on_host("hostname other && echo after > boot-id && " + rollout_run("bridges") +
                  "--id other --drain --reboot --timeout 60 -- false");
  EXPECT_EQ(rebooted.status, 0) << rebooted.output;
  EXPECT_EQ(run("discover bridged -w addr").output, "172.17.0.1:81\n172.17.0.1:82\n");
}

TEST_P(SamplesSince06, PermitsOfOneBatchCountEachByItself) {
  revoke_leases_below("+sem/batched/g/");
  EXPECT_EQ(run("semaphore batched --weight 2 --timeout 0", "true").status, 120);
  EXPECT_EQ(run("semaphore batched --timeout 60", "[ $CONCLAVE_SLOT = 3 ]").status, 0);
  revoke_leases_below("+sem/batched/h/");
  EXPECT_EQ(run("semaphore batched --weight 4 --timeout 60", "true").status, 0);
}

TEST_P(SamplesSince07, ThePartnerOfAHostThatIsAwayWaitsUntilThatHostIsRepaired) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const std::string partner =
      "rollout run libraries --id a2 --drain-host 127.0.8.2 --drain-time 10ms --settle 0 "
      "--state-dir " +
      sample("a2") + " --timeout ";
  const Ended refused = run(partner + "0", "true");
  EXPECT_EQ(refused.status, 120);
  EXPECT_THAT(refused.output, HasSubstr("a1"));
  EXPECT_EQ(run("discover pair -w addr").output, "127.0.8.2:80\n");

  ASSERT_EQ(run("rollout forgive application").status, 0);
  ASSERT_EQ(run("rollout retry application a1").status, 0);
  const Ended repaired =
      run_on_host(rollout_run("application") +
                  "--id a1 "
                  "--drain-host 127.0.8.1 --drain-time 10ms --timeout 60 -- true");
  EXPECT_EQ(repaired.status, 0) << repaired.output;
  const Ended admitted = run(partner + "60", "true");
  EXPECT_EQ(admitted.status, 0) << admitted.output;
  EXPECT_EQ(run("discover pair -w addr").output, "127.0.8.1:80\n127.0.8.2:80\n");
}

TEST_P(SamplesSince07, AnUnfinishedTransientRunGoesOnFromItsCheckpoint) {
  EXPECT_THAT(run("semaphore order-8 --limit 1 --transient --id unfinished",
                  CONCLAVE_BIN_DIR "/conclave --user root:secret checkpoint get")
                  .output,
              HasSubstr("half-shipped"));
}

TEST_P(SamplesSince08, OnlyAPlanWithTheSameCheckEndsADrain) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const auto instances_after = [&](const std::string& plan, const std::string& check) {
    EXPECT_EQ(run("rollout start " + plan + " --version v2 --fleet 1").status, 0);
    const Ended ended = run_on_host(rollout_run(plan) + "--until '" + check +
                                    "' --id c1 --timeout 60 "
                                    "--drain-host 127.0.9.1 --drain-time 10ms -- touch repaired");
    EXPECT_EQ(ended.status, 0) << ended.output;
    return run("discover checked -w addr").output;
  };
  EXPECT_THAT(instances_after("unrelated", "true"), Not(HasSubstr("127.0.9.1:80")));
  EXPECT_EQ(instances_after("release-2", "test -e repaired"), "127.0.9.1:80\n");
}

TEST_P(SamplesSince08, StatusReportsAStuckRendererAndAJobsTerminatedProcess) {
  const Ended status = run("status");
  EXPECT_THAT(status.output, HasSubstr("is stuck at stuck.conf"));
  // Since 0.11, a run whose processes had to be terminated is stored as a failure.
  const bool has_failed = std::ranges::count(versions_since("0.11"), release()) > 0;
  const std::string end = has_failed ? "has failed with status 124" : "terminated";
  EXPECT_THAT(status.output, ::testing::ContainsRegex("untidy[^\n]*" + end));
}

TEST_P(SamplesSince09, TasksGoOnInTheirOrderFromTheirCheckpoints) {
  EXPECT_EQ(run("tasks add videos finished.mov broken.mov --payload 720p --skip-done").status, 0);
  revoke_leases_below("+tasks/videos/claim/");
  ASSERT_EQ(run("tasks resume videos").status, 0);
  const auto work = [this](int status) {
    const std::string notes = sample("notes");
    std::ofstream(notes, std::ios::trunc).close();
    const Ended ended =
        run("tasks work videos --until-empty",
            "echo \"$CONCLAVE_TASK_ID,$CONCLAVE_TASK_PAYLOAD,$CONCLAVE_ATTEMPT,"
            "$(" CONCLAVE_BIN_DIR "/conclave --user root:secret checkpoint get)\" >> " +
                notes);
    EXPECT_EQ(ended.status, status) << ended.output;
    std::vector<std::string> lines;
    std::ifstream file(notes);
    for (std::string line; std::getline(file, line);) lines.push_back(line);
    return lines;
  };
  // The time of the retry depends on this machine's clock, and so does its place in the order.
  std::vector<std::string> ran = work(119);
  EXPECT_EQ(std::erase(ran, "flaky.mov,480p,2,half of flaky.mov"), 1U);
  EXPECT_THAT(
      ran, ElementsAre("running.mov,,2,half of running.mov", "z/é 1%.mov,1080p,1,", "a.mov,,1,"));
  ASSERT_EQ(run("tasks retry videos --all").status, 0);
  EXPECT_THAT(work(0), ElementsAre("broken.mov,720p,1,half of broken.mov"));
}

TEST_P(SamplesSince09, ASilenceCoversItsProblemUntilItIsExpired) {
  EXPECT_THAT(run("status --all").output,
              ::testing::ContainsRegex("disk is full[^\n]*new disks are ordered"));
  ASSERT_EQ(run("silence expire semaphore backups frozen").status, 0);
  const std::string status = run("status --all").output;
  EXPECT_THAT(status, HasSubstr("disk is full"));
  EXPECT_THAT(status, Not(HasSubstr("new disks are ordered")));
}

TEST_P(SamplesSince09, ALeadersStateEndsWithItsTerm) {
  const LeaderCache cache = LeaderCache::open(cluster_.client(), "stated").value();
  EXPECT_EQ(cache.view().leader.value_or(Leader{}).value, "first");
  EXPECT_EQ(cache.view().state, "ready");
  revoke_leases_below("stated/");
  EXPECT_TRUE(wait_until([&] { return !cache.view().leader && !cache.view().state; }));
}

TEST_P(SamplesSince09, APausedRunGoesOnFromItsCheckpoint) {
  EXPECT_THAT(run("semaphore exports --id monday",
                  CONCLAVE_BIN_DIR "/conclave --user root:secret checkpoint get")
                  .output,
              HasSubstr("page 7"));
}

TEST_P(SamplesSince09, ANamespaceKeepsItsOwnLockAndCopy) {
  const std::string staging = "--namespace /staging/ ";
  EXPECT_EQ(run(staging + "lock deploy --timeout 0", "true").status, 120);
  revoke_leases_below("/staging/deploy/");
  EXPECT_EQ(run(staging + "lock deploy --timeout 60", "true").status, 0);
  EXPECT_EQ(run("lock deploy --timeout 0", "true").status, 120);
  cluster_.kill(0);
  EXPECT_THAT(run(staging + "discover web -w addr --copy " + sample("large-copy")).output,
              HasSubstr("127.0.10.1:80"));
}

TEST_P(SamplesSince09, AHostFindsTheStateFileOfItsNamespace) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const Ended rebooted =
      run_on_host("hostname staged && echo after > boot-id && " + rollout_run("upgrades") +
                  "--namespace /staging/ --id rebooting --reboot --timeout 60 -- false");
  EXPECT_EQ(rebooted.status, 0) << rebooted.output;
  EXPECT_THAT(run("rollout status upgrades --namespace /staging/ -w json").output,
              HasSubstr(R"("outcome":"succeeded")"));
}

TEST_P(SamplesSince010, ABatchGoesOnCountingAndKeepsItsErrorUntilTheRetrySucceeds) {
  EXPECT_THAT(run("tasks show photos corrupt.jpg").output, HasSubstr("no JPEG: é"));
  ASSERT_EQ(run("tasks retry photos --all").status, 0);
  const Ended worked = run("tasks work photos --until-empty", "true");
  EXPECT_EQ(worked.status, 0) << worked.output;
  EXPECT_EQ(json::parse(run("tasks list photos -w json").output).at("finished"), 3);
  EXPECT_EQ(run("get --prefix +tasks/photos/output/").output, "");
}

TEST_P(SamplesSince010, ASilenceCoversOnlyTheTaskThatHadFailed) {
  EXPECT_THAT(run("status --all").output, HasSubstr("the camera is broken"));
  const auto reports_photos = [this] {
    const json problems = json::parse(run("status -w json").output).at("attention");
    return std::ranges::any_of(problems, [](const json& each) {
      return each.at("name") == "photos" && each.at("kind") == "failed" && each.at("problem");
    });
  };
  EXPECT_FALSE(reports_photos());
  run("tasks work photos --until-empty --retries 0", "false");
  EXPECT_TRUE(reports_photos());
}

TEST_P(SamplesSince011, AReaderFindsTheWriterBehindTheOtherReadersNotes) {
  EXPECT_EQ(run("lock crowded --shared --timeout 0", "true").status, 120);
  const json keys = json::parse(run("get --prefix crowded/ --sort-by CREATE -w json").output);
  ASSERT_TRUE(cluster_.client().revoke(keys.at("kvs").at(0).at("lease").get<LeaseId>()));
  EXPECT_EQ(run("lock crowded --shared --timeout 60", "true").status, 0);
  EXPECT_EQ(run("lock crowded --timeout 0", "true").status, 120);
}

TEST_P(SamplesSince011, AnInterruptedBreakEndsWhenTheHoldersLeaseIsGone) {
  EXPECT_EQ(run("lock broken --timeout 0", "true").status, 120);
  const KeyValue held =
      cluster_.client().get(Get{.key = "broken/", .range_end = "broken0"}).value().kvs.at(0);
  const LeaseId holders = std::stoll(held.value.substr(std::strlen("broken_lease=")));
  ASSERT_NE(holders, held.lease);
  ASSERT_TRUE(cluster_.client().revoke(holders));
  const Ended broken = run("lock broken --break " + std::to_string(held.create_revision));
  EXPECT_EQ(broken.status, 0) << broken.output;
  EXPECT_EQ(run("lock broken --timeout 0", "true").status, 0);
}

TEST_P(SamplesSince011, NobodyLeadsAfterAFailedDemotionUntilAnOperatorForcesIt) {
  revoke_leases_below("+elect/undemoted/");
  const std::string campaign =
      "elect undemoted third --ttl 10 --on-leader true --on-demote true --timeout ";
  const Ended waiting = run(campaign + "12", "true");
  EXPECT_EQ(waiting.status, 120) << waiting.output;
  EXPECT_THAT(run("elect undemoted --forget first").output,
              HasSubstr("the demotion of first has failed"));
  ASSERT_EQ(run("elect undemoted --forget first --force").status, 0);
  const Ended led = run(campaign + "60", "true");
  EXPECT_EQ(led.status, 0) << led.output;
}

TEST_P(SamplesSince011, ACandidateWithoutAFlagInheritsAsynchronousReplication) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const Ended ended = run_on_host(R"sh(
      conclave elect unconfirmed second --ttl 10 --stay --priority-from 'echo 5000' \
        --on-leader true --on-demote true &
      trap 'kill $!; wait' EXIT
      for _ in $(seq 600); do
        conclave get --prefix +elect/unconfirmed/m/ | grep -c ^asynchronous= | grep -qx 2 && exit
        sleep 0.1
      done
      exit 1)sh");
  EXPECT_EQ(ended.status, 0) << ended.output;
}

TEST_P(SamplesSince011, AReservationCountsUntilItsLeaseEnds) {
  EXPECT_EQ(run("semaphore reserved --timeout 0", "true").status, 120);
  revoke_leases_below("+sem/reserved/h//frozen");
  EXPECT_EQ(run("semaphore reserved --weight 2 --timeout 0", "true").status, 120);
  EXPECT_EQ(run("semaphore reserved --id frozen --timeout 60", "true").status, 0);
}

TEST_P(SamplesSince011, AJobKnowsTheCommandWithWhichItsHostHasStartedIt) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  const std::string start = "conclave once export --every 876000h -- echo ";
  EXPECT_EQ(run_on_host(start + "orders").status, 0);
  EXPECT_EQ(run_on_host(start + "invoices").status, 1);
}

TEST_P(SamplesSince011, AHostAwaitsTheUndrainedInstanceThatItsStateFileNames) {
  if (run_on_host("true").status != 0) GTEST_SKIP() << "no user namespace can be made";
  revoke_leases_below("+svc/awaited/");
  const Ended ended = run_on_host("hostname heir; echo after > boot-id; " + rollout_run("heir") +
                                  R"sh( --id rebooting --reboot -- false 2> waits &
      host=$!
      until grep 127.0.11.1:80 waits; do
        kill -0 $host || { cat waits; exit 1; }
        sleep 0.1
      done
      conclave register awaited 127.0.11.1:80 --check true --drain 0s &
      trap 'kill $!; wait' EXIT
      wait $host)sh");
  EXPECT_EQ(ended.status, 0) << ended.output;
  EXPECT_THAT(run("rollout status heir -w json").output, HasSubstr(R"("done":1,"running":0)"));
}

// The backup timer and `snapshot save` would take another number for a wiped store.
TEST_P(SamplesSince011, ABackupHasTheHistoryThatItsNameStates) {
  const json status = json::parse(run("snapshot status -w json " + sample("snapshot")).output);
  EXPECT_TRUE(std::filesystem::exists(sample("backups/daily.db.history_") +
                                      status.at("history").dump() + "_revision_" +
                                      status.at("revision").dump()))
      << status;
}

TEST_P(RestoredSamples, KeepTheirKeysAndRaiseTheirFencesToTheClock) {
  const auto expect_restored = [this] {
    EXPECT_EQ(run("get key2").output, "key2\nvalue12\n");
    EXPECT_THAT(run("get key2 --rev 8").output, HasSubstr("compacted"));
    EXPECT_EQ(run("lock deploy --timeout 0", "true").status, 120);
    // That is 1 January 2027, in microseconds.
    EXPECT_EQ(run("lock new", "[ $CONCLAVE_FENCE -gt 1798761600000000 ]").status, 0);
  };
  expect_restored();
  cluster_.kill(0);
  ASSERT_NO_FATAL_FAILURE(start());
  expect_restored();
}

}  // namespace
}  // namespace conclave::test
