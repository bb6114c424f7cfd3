// The command when members die or freeze, and when the whole store is away for a while or comes
// back at another address: in real processes, against the packaged etcd or our own server.

#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <list>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>

#include "tests/support/etcd_cluster.h"

namespace conclave {
namespace {

using conclave::test::Process;
using conclave::test::wait_until;
using ::testing::HasSubstr;
using namespace std::chrono_literals;
using Words = std::vector<std::string>;

class AbsenceTest : public ::testing::Test {
 protected:
  void SetUp() override {
    binary_ = test::etcd_binary(CONCLAVE_PEERS_DIR);
    if (binary_.empty()) GTEST_SKIP() << "there is no etcd in " CONCLAVE_PEERS_DIR;
  }

  std::string file(const std::string& name) const { return directory_.path() / name; }
  Process& start(Words words) {
    return processes_.emplace_back(std::move(words), file(std::to_string(++started_)));
  }
  Process& conclave(const std::string& endpoints, Words words) {
    words.insert(words.begin(), {CONCLAVE_COMMAND, "--endpoints", endpoints});
    return start(std::move(words));
  }
  static int status_of(Process& process) {
    const int status = process.wait();
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }
  bool succeeds(const std::string& endpoints, Words words) {
    return status_of(conclave(endpoints, std::move(words))) == 0;
  }

  std::string binary_;
  test::TempDir directory_;
  std::list<Process> processes_;
  int started_ = 0;
};

class DeadMemberTest : public AbsenceTest, public ::testing::WithParamInterface<bool> {};

// The member of the first endpoint is killed, or is paused with its connections open.
TEST_P(DeadMemberTest, WatchesAndRenewalsGoOnElsewhereAndNewCallsDoNotWait) {
  test::EtcdCluster cluster(binary_, 3);
  const Words urls = cluster.endpoints();
  const std::string others = urls[1] + "," + urls[2];
  const std::string all = urls[0] + "," + others;
  ASSERT_TRUE(wait_until([&] { return succeeds(all, {"put", "k", "first"}); })) << cluster.log(0);
  Process& granted = conclave(all, {"lease", "grant", "12"});
  ASSERT_EQ(status_of(granted), 0);
  const std::string lease = granted.output().substr(6, granted.output().find(' ', 6) - 6);
  Process& renewals = conclave(all, {"lease", "keep-alive", lease});
  Process& watch = conclave(all, {"watch", "k", "--rev", "1"});
  ASSERT_TRUE(wait_until([&] {
    return !renewals.output().empty() && watch.output().find("first") != std::string::npos;
  }));

  GetParam() ? cluster.kill(0) : cluster.pause(0);
  ASSERT_TRUE(wait_until([&] { return succeeds(others, {"put", "k", "second"}); }));
  const auto time_of_get = [this](const std::string& endpoints) {
    const auto began = std::chrono::steady_clock::now();
    EXPECT_TRUE(succeeds(endpoints, {"get", "k"}));
    return std::chrono::steady_clock::now() - began;
  };
  // On a loaded machine any command takes long, so only the difference counts.
  EXPECT_LT(time_of_get(all) - time_of_get(others), 1500ms) << "less than a dial timeout";
  EXPECT_TRUE(wait_until([&] { return watch.output().find("second") != std::string::npos; }))
      << watch.output();
  // Wait longer than the lease lives without a renewal.
  std::this_thread::sleep_for(14s);
  EXPECT_FALSE(renewals.poll()) << renewals.output();
  Process& left = conclave(others, {"lease", "timetolive", lease});
  EXPECT_EQ(status_of(left), 0);
  EXPECT_THAT(left.output(), HasSubstr("remaining("));
}

INSTANTIATE_TEST_SUITE_P(KilledOrFrozen, DeadMemberTest, ::testing::Bool());

TEST_F(AbsenceTest, AnErrorSaysThatNoStoreHasAnswered) {
  test::EtcdCluster store(binary_, 1);
  store.kill(0);
  // The login waits for the store, and the request for the login.
  Process& get =
      conclave(store.endpoints()[0], {"--user=ann:secret", "--command-timeout=300ms", "get", "k"});
  EXPECT_EQ(status_of(get), 122);
  EXPECT_THAT(get.output(), ::testing::ContainsRegex("cluster has not answered|no server answers"));
}

TEST_F(AbsenceTest, WithoutAServerTheCommandSaysWhatToDo) {
  const std::string nowhere = "127.0.0.1:" + std::to_string(test::free_port());
  const std::string cause = "no server answers at " + nowhere + ": Connection refused";
  const std::string advice =
      "start a server with conclaved, or name another with --endpoints or CONCLAVE_ENDPOINTS\n";
  for (std::vector<std::string> words :
       {std::vector<std::string>{"get", "k"}, {"snapshot", "save", file("s")}}) {
    words.emplace_back("--command-timeout=2s");
    Process& failing = conclave(nowhere, words);
    EXPECT_EQ(status_of(failing), 122);
    EXPECT_EQ(failing.output(), "Error: " + cause + "; " + advice);
  }
  Process& registering = conclave(nowhere, {"register", "web", "127.0.0.1:80", "--check", "true"});
  for (const char* action : {"--step-down", "--pause"}) {
    Process& failing = conclave(nowhere, {"elect", "db", action});
    EXPECT_EQ(status_of(failing), 122);
    EXPECT_EQ(failing.output(), "Error: " + cause + "; nothing was done; " + advice);
  }
  ASSERT_TRUE(wait_until([&] { return registering.output().ends_with(advice); }))
      << registering.output();
  EXPECT_THAT(registering.output(), HasSubstr(" is not registered yet: " + cause));
  Process& waiter = conclave(nowhere, {"lock", "a", "--", "true"});
  ASSERT_TRUE(wait_until([&] { return waiter.output().ends_with(advice); })) << waiter.output();
  EXPECT_THAT(waiter.output(), HasSubstr("the cluster is unreachable (" + cause + ")"));
}

TEST_F(AbsenceTest, ACommandOutlivesAnAbsenceOfHalfItsTtl) {
  test::EtcdCluster store(binary_, 1);
  const std::string url = store.endpoints()[0];
  ASSERT_TRUE(wait_until([&] { return succeeds(url, {"put", "k", "v"}); })) << store.log(0);
  const std::string ready = file("ready");
  // The store has to start within a tenth or two of the TTL, also on a loaded machine.
  Process& lock = conclave(url, {"lock", "job", "--ttl", "24", "--", "sh", "-c",
                                 "touch " + ready + "; sleep 27; exit 7"});
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(ready); })) << lock.output();
  // A client that renewed only every third of the TTL would do so now.
  std::this_thread::sleep_for(7400ms);
  store.kill(0);
  std::this_thread::sleep_for(11500ms);  // and then the store needs time to start
  store.start(0);
  EXPECT_EQ(status_of(lock), 7) << lock.output();
}

TEST_F(AbsenceTest, AStoreThatIsAwayAtTheBeginningIsWaitedFor) {
  test::EtcdCluster store(binary_, 1);
  store.kill(0);
  Process& lock = conclave(store.endpoints()[0], {"lock", "job", "--command-timeout", "300ms",
                                                  "--timeout", "60s", "--", "sh", "-c", "exit 7"});
  EXPECT_TRUE(wait_until([&] {
    return lock.output().find("the cluster is unreachable") != std::string::npos;
  })) << lock.output();
  store.start(0);
  EXPECT_EQ(status_of(lock), 7) << lock.output();
}

// The store may be back without the holder's key, and the holder can learn of that only then.
TEST_F(AbsenceTest, AWaiterThatLostItsPlaceHoldsBackFromTheStoresReturn) {
  test::EtcdCluster store(binary_, 1);
  const std::string url = store.endpoints()[0];
  Process& holder = conclave(url, {"lock", "job", "--ttl", "60"});
  ASSERT_TRUE(wait_until([&] { return holder.output().find("job/") != std::string::npos; }));
  Process& waiter =
      conclave(url, {"lock", "job", "--ttl", "3", "--command-timeout", "500ms", "--", "true"});
  std::size_t read = 0;
  const auto says_next = [&](const std::string& text) {
    const std::size_t at = waiter.output().find(text, read);
    if (at != std::string::npos) read = at + text.size();
    return at != std::string::npos;
  };
  ASSERT_TRUE(wait_until([&] { return says_next("waiting for job"); })) << waiter.output();
  store.kill(0);
  ASSERT_TRUE(wait_until([&] { return says_next("queueing again"); })) << waiter.output();
  ASSERT_TRUE(wait_until([&] { return says_next("the cluster is unreachable"); }))
      << waiter.output();
  auto still_away = std::chrono::steady_clock::now();
  store.start(0);
  ASSERT_TRUE(wait_until([&] {
    const auto now = std::chrono::steady_clock::now();
    if (says_next("the cluster is reachable again")) return true;
    still_away = now;
    return false;
  })) << waiter.output();
  ASSERT_TRUE(wait_until([&] { return says_next("waiting for job"); })) << waiter.output();
  EXPECT_GE(std::chrono::steady_clock::now() - still_away, 1500ms);
}

TEST_F(AbsenceTest, APermitIsReleasedOnceTheStoreIsBack) {
  test::EtcdCluster store(binary_, 1);
  const std::string url = store.endpoints()[0];
  ASSERT_TRUE(wait_until([&] { return succeeds(url, {"put", "k", "v"}); })) << store.log(0);
  Process& run = conclave(url, {"semaphore", "s", "--limit", "1", "--ttl", "60", "--id", "web-1",
                                "--durable", "--", "sh", "-c",
                                "touch " + file("ready") + "; until [ -e " + file("may-end") +
                                    " ]; do sleep 0.05; done"});
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(file("ready")); })) << run.output();
  store.kill(0);
  std::ofstream(file("may-end")).close();
  std::this_thread::sleep_for(7s);
  EXPECT_FALSE(run.poll()) << run.output();
  store.start(0);
  EXPECT_EQ(status_of(run), 0) << run.output();
  EXPECT_TRUE(succeeds(url, {"semaphore", "s", "--timeout", "0", "--", "true"}));
}

// One member after the other is killed, so the leader is among them.
TEST_F(AbsenceTest, PermitsOutliveEachMember) {
  test::EtcdCluster cluster(binary_, 3);
  const Words urls = cluster.endpoints();
  const std::string all = urls[0] + "," + urls[1] + "," + urls[2];
  const auto serves = [&](const std::string& url) {
    return wait_until([&] { return succeeds(url, {"put", "k", "v"}); });
  };
  ASSERT_TRUE(serves(all)) << cluster.log(0);
  const auto start_run = [&](const std::string& id) -> Process& {
    return conclave(
        all, {"semaphore", "s", "--limit", "2", "--id", id, "--", "sh", "-c",
              "touch " + file(id) + "; until [ -e " + file("may-end") + " ]; do sleep 0.05; done"});
  };
  const auto began = [&](const std::string& id) { return std::filesystem::exists(file(id)); };
  Process& first = start_run("first");
  Process& second = start_run("second");
  ASSERT_TRUE(wait_until([&] { return began("first") && began("second"); })) << second.output();
  Process& third = start_run("third");
  ASSERT_TRUE(wait_until([&] { return !third.output().empty(); }));
  for (std::size_t i = 0; i < 3; ++i) {
    cluster.kill(i);
    ASSERT_TRUE(serves(urls[(i + 1) % 3])) << i;
    cluster.start(i);
    ASSERT_TRUE(serves(urls[i])) << cluster.log(i);
  }
  EXPECT_FALSE(began("third"));
  std::ofstream(file("may-end")).close();
  for (Process* run : {&first, &second, &third}) EXPECT_EQ(status_of(*run), 0) << run->output();
  EXPECT_TRUE(began("third"));
}

// Replaces /etc/hosts in a mount namespace.
TEST_F(AbsenceTest, AStoreThatComesBackAtAnotherAddressIsFoundByItsName) {
  if (status_of(start({"/usr/bin/unshare", "-rm", "true"})) != 0) {
    GTEST_SKIP() << "no mount namespace can be made here";
  }
  const std::string port = ":" + std::to_string(test::free_port());
  const std::string peer = "http://127.0.0.1:" + std::to_string(test::free_port());
  const auto serve_at = [&](const std::string& address) -> Process& {
    std::ofstream(file("hosts")) << address << " the-store.test\n";
    const std::string url = "http://" + address + port;
    return start({binary_, "--name", "one", "--data-dir", file("data"), "--listen-client-urls", url,
                  "--advertise-client-urls", url, "--listen-peer-urls", peer,
                  "--initial-advertise-peer-urls", peer, "--initial-cluster", "one=" + peer});
  };
  Process& before = serve_at("127.0.0.1");
  ASSERT_TRUE(wait_until([&] { return succeeds("127.0.0.1" + port, {"put", "k", "v"}); }));
  const std::string ready = file("ready");
  Process& lock = start({"/usr/bin/unshare", "-rm", "sh", "-c",
                         "mount --bind " + file("hosts") +
                             " /etc/hosts && exec " CONCLAVE_COMMAND " --endpoints the-store.test" +
                             port + " lock job -- sh -c 'touch " + ready + "; sleep 15; exit 7'"});
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(ready); })) << lock.output();
  before.kill(SIGKILL);
  before.wait();
  serve_at("127.0.0.2");
  EXPECT_EQ(status_of(lock), 7) << lock.output();
}

}  // namespace
}  // namespace conclave
