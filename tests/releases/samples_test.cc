// What release 0.1 has stored opens whole: its data directories, its snapshot, its recipes' keys.

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "conclave/shards/shard_member.h"

#include "tests/faults/command.h"
#include "tests/support/conclave_cluster.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using ::testing::HasSubstr;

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

// The parameter names a data directory of the samples, or their snapshot.
class Samples : public ::testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    const std::string archive = CONCLAVE_SAMPLES_DIR "/samples.tar.gz";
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
      std::filesystem::rename(sample(GetParam()), cluster_.data_dir(0));
    }
    cluster_.add_flags({"--auto-compaction-retention", "0"});
    cluster_.ask_as("root", "secret");
    start();
  }

  void start() {
    cluster_.start(0);
    ASSERT_TRUE(wait_until([&] { return run("get any").status == 0; })) << cluster_.log(0);
  }

  static bool is_snapshot() { return GetParam() == "snapshot"; }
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

  void expect_recorded_answers() {
    std::set<std::string> varying{"age_ms", "ttl", "raft_term", "revision", "Endpoint"};
    if (is_snapshot()) varying.insert({"cluster_id", "member_id"});
    std::ifstream answers(CONCLAVE_SAMPLES_DIR "/answers.txt");
    int compared = 0;
    for (std::string line, answer; std::getline(answers, line) && std::getline(answers, answer);) {
      const Ended ended = run(line + " -w json");
      ASSERT_EQ(ended.status, 0) << line << ": " << ended.output;
      expect_has_all_of(json::parse(answer), json::parse(ended.output), varying, line + ": ");
      ++compared;
    }
    EXPECT_EQ(compared, 14);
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
    EXPECT_EQ(run("lock deploy --break 20").status, 0);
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
  Command command_;
  ConclaveCluster cluster_{1, {100, 1000}, nullptr, ConclaveCluster::Start::later};
};

INSTANTIATE_TEST_SUITE_P(Release01, Samples, ::testing::Values("killed", "stopped", "snapshot"),
                         [](const auto& info) { return info.param; });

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

}  // namespace
}  // namespace conclave::test
