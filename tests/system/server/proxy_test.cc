// conclaved as a proxy before a store of each kind: real processes, which are killed and restarted.
#include <sstream>

#include "tests/support/etcd_cluster.h"
#include "tests/system/server/conclaved_fixture.h"

namespace conclave::test {
namespace {

constexpr const char* kWatchers = "etcd_debugging_mvcc_watcher_total";
constexpr const char* kHasStore = "conclave_proxy_has_store";

class ProxyTest : public ConclavedTest {
 protected:
  void start_proxy(const std::string& store) {
    proxy_ = std::make_unique<Process>(
        std::vector<std::string>{CONCLAVE_BIN_DIR "/conclaved", "--proxy", store,
                                 "--listen-client-urls", "http://" + proxy_endpoint()},
        dir_.path() / "proxy.log");
    ASSERT_TRUE(wait_until([this] { return behind().get("any").has_value(); })) << proxy_->output();
  }
  std::string proxy_endpoint() const { return "127.0.0.1:" + std::to_string(proxy_port_); }
  Client behind() const { return *Client::connect({.endpoints = {proxy_endpoint()}}); }

  // The value of a metric, or -1.
  double metric(const std::string& endpoint, const std::string& name) {
    std::istringstream lines(
        run({"/usr/bin/env", "curl", "-sS", "http://" + endpoint + "/metrics"}));
    std::string line;
    while (std::getline(lines, line)) {
      if (line.starts_with(name + " ")) return std::stod(line.substr(name.size()));
    }
    return -1;
  }
  // The next notice that has events.
  static std::optional<Event> next_event(Watcher& watcher) {
    while (true) {
      const auto notice = watcher.next({}, std::chrono::seconds(30));
      if (!notice || notice->kind == WatchNotice::Kind::compacted) return std::nullopt;
      if (!notice->events.empty()) return notice->events.front();
    }
  }
  // A watcher that the store has created.
  static std::optional<Watcher> watch(Client& client, const std::string& key) {
    Watcher watcher = client.watch({.key = key});
    const auto created = watcher.next({}, std::chrono::seconds(30));
    if (!created || created->kind != WatchNotice::Kind::created) return std::nullopt;
    return watcher;
  }

  const std::uint16_t proxy_port_ = free_port();
  std::unique_ptr<Process> proxy_;
};

TEST_F(ProxyTest, TenThousandWatchersCostTheStoreOne) {
  start();
  start_proxy("http://" + endpoint());
  constexpr int kClients = 10;
  constexpr int kWatchersEach = 1000;
  std::vector<Client> clients;
  std::vector<Watcher> watchers;
  for (int i = 0; i < kClients; ++i) {
    clients.push_back(behind());
    for (int j = 0; j < kWatchersEach; ++j) watchers.push_back(clients.back().watch({.key = "a"}));
  }
  for (Watcher& watcher : watchers) {
    const auto created = watcher.next({}, std::chrono::seconds(30));
    ASSERT_TRUE(created && created->kind == WatchNotice::Kind::created);
  }
  EXPECT_EQ(metric(proxy_endpoint(), "conclave_proxy_watchers"), kClients * kWatchersEach);
  EXPECT_TRUE(wait_until([this] { return metric(endpoint(), kWatchers) == 1; }))
      << metric(endpoint(), kWatchers);
  ASSERT_TRUE(connect().put("a", "1"));
  for (Watcher& watcher : watchers) {
    const auto event = next_event(watcher);
    ASSERT_TRUE(event);
    ASSERT_EQ(event->kv.value, "1");
  }
}

TEST_F(ProxyTest, WatchersGoOnWhenTheStoreIsKilledAndComesBack) {
  start();
  start_proxy("http://" + endpoint());
  Client client = behind();
  auto watcher = watch(client, "a");
  ASSERT_TRUE(watcher);
  ASSERT_TRUE(client.put("a", "1"));
  kill_server();
  const auto refused = client.put("a", "lost", {.timeout = std::chrono::seconds(1)});
  EXPECT_FALSE(refused);
  start();
  ASSERT_TRUE(connect().put("a", "2"));
  std::string last;
  while (last != "2") {
    const auto event = next_event(*watcher);
    ASSERT_TRUE(event);
    last = event->kv.value;
  }
  EXPECT_TRUE(client.put("a", "3"));
}

// No connection breaks, so only unanswered pings can tell.
TEST_F(ProxyTest, WritesAreRefusedWhileTheStoreHangs) {
  start();
  start_proxy("http://" + endpoint());
  Client client = behind();
  auto watcher = watch(client, "a");
  ASSERT_TRUE(watcher);
  server_->pause();
  ASSERT_TRUE(wait_until([this] { return metric(proxy_endpoint(), kHasStore) == 0; }));
  // On a loaded machine the time may run out before the refusal arrives.
  ASSERT_TRUE(wait_until([&] {
    const auto put = client.put("a", "refused", {.timeout = std::chrono::seconds(1)});
    return !put && put.error().code == Errc::unavailable;
  }));
  server_->kill(SIGCONT);
  ASSERT_TRUE(wait_until([this] { return metric(proxy_endpoint(), kHasStore) == 1; }));
  ASSERT_TRUE(client.put("a", "taken"));
  const auto event = next_event(*watcher);
  ASSERT_TRUE(event);
  EXPECT_EQ(event->kv.value, "taken");
}

// Stock etcd, whose watchers its own metric counts.
TEST_F(ProxyTest, ServesFromEtcdWhoseLeaderIsKilled) {
  const std::string etcd = etcd_binary(CONCLAVE_PEERS_DIR);
  if (etcd.empty()) GTEST_SKIP() << "there is no etcd in " CONCLAVE_PEERS_DIR;
  EtcdCluster cluster(etcd, 3);
  std::string endpoints;
  for (const std::string& each : cluster.endpoints()) {
    endpoints += (endpoints.empty() ? "" : ",") + each;
  }
  start_proxy(endpoints);
  Client client = behind();
  std::vector<Watcher> watchers;
  for (int i = 0; i < 100; ++i) {
    auto watcher = watch(client, "a");
    ASSERT_TRUE(watcher);
    watchers.push_back(*std::move(watcher));
  }
  EXPECT_TRUE(wait_until([&] {
    double count = 0;
    for (const std::string& each : cluster.endpoints()) {
      count +=
          metric(each.substr(std::string("http://").size()), "etcd_debugging_mvcc_watcher_total");
    }
    return count == 1;
  }));
  for (std::size_t member = 0; member < cluster.size(); ++member) {
    cluster.kill(member);
    const std::string value = "without " + std::to_string(member);
    EXPECT_TRUE(wait_until([&] { return client.put("a", value).has_value(); }));
    for (Watcher& watcher : watchers) {
      std::optional<Event> event;
      do event = next_event(watcher);
      while (event && event->kv.value != value);
      ASSERT_TRUE(event);
    }
    cluster.start(member);
  }
}

TEST_F(ProxyTest, RightsAreTheStores) {
  start();
  start_proxy("http://" + endpoint());
  const auto ctl = [&](std::vector<std::string> arguments) {
    std::vector<std::string> all{CONCLAVE_BIN_DIR "/conclave", "--endpoints", proxy_endpoint()};
    for (std::string& argument : arguments) all.push_back(std::move(argument));
    return run(std::move(all));
  };
  ctl({"user", "add", "root:r"});
  ctl({"user", "grant-role", "root", "root"});
  ctl({"role", "add", "dev"});
  ctl({"role", "grant-permission", "dev", "readwrite", "a"});
  ctl({"user", "add", "ann:a"});
  ctl({"user", "grant-role", "ann", "dev"});
  ctl({"auth", "enable"});
  const auto as = [this](const std::string& user, const std::string& password) {
    return *Client::connect({.endpoints = {proxy_endpoint()}, .user = user, .password = password});
  };
  Client root = as("root", "r");
  Client ann = as("ann", "a");
  Client also_ann = as("ann", "a");
  ASSERT_TRUE(root.put("b", "1"));
  EXPECT_TRUE(ann.put("a", "1"));
  EXPECT_EQ(ann.get("b").error().code, Errc::permission_denied);
  EXPECT_EQ(behind().get("a").error().code, Errc::permission_denied);
  auto watcher = watch(ann, "a");
  auto other = watch(also_ann, "a");
  auto of_root = watch(root, "a");
  ASSERT_TRUE(watcher && other && of_root);
  EXPECT_FALSE(watch(ann, "b")) << "others may watch it";
  EXPECT_TRUE(wait_until([this] { return metric(endpoint(), kWatchers) == 2; }))
      << "one for each user: " << metric(endpoint(), kWatchers);
  ctl({"--user", "root:r", "user", "revoke-role", "ann", "dev"});
  for (auto* each : {&watcher, &other}) {
    const auto end = (*each)->next({}, std::chrono::seconds(30));
    EXPECT_FALSE(end && end->kind == WatchNotice::Kind::events);
  }
  ASSERT_TRUE(root.put("a", "2"));
  EXPECT_TRUE(next_event(*of_root));
}

TEST_F(ProxyTest, TheStoreDecidesAboutAnyTokenAndEachLogin) {
  start();
  start_proxy("http://" + endpoint());
  const auto post = [this](const std::string& path, const std::string& body,
                           const std::string& token = "") {
    return run({"/usr/bin/env", "curl", "-sS", "-H", "Authorization: " + token, "-d", body,
                "http://" + proxy_endpoint() + "/v3/" + path});
  };
  const auto at_store = [this](const std::vector<std::string>& arguments) {
    std::vector<std::string> all{CONCLAVE_BIN_DIR "/conclave", "--endpoints", endpoint()};
    all.insert(all.end(), arguments.begin(), arguments.end());
    run(std::move(all));
  };
  const auto has = [](const std::string& text, const char* part) {
    return text.find(part) != std::string::npos;
  };
  const std::string key = R"({"key":"YQ==","name":"YQ=="})";
  EXPECT_PRED2(has, post("kv/range", key, "\xc3\xa9"), "revision") << "authentication is off";
  at_store({"user", "add", "root:r"});
  at_store({"user", "add", "ann:a"});
  at_store({"user", "grant-role", "root", "root"});
  at_store({"auth", "enable"});
  for (const char* token : {"\xc3\xa9", "a\tb", "Bearer  a"}) {
    for (const char* path : {"kv/range", "lock/lock", "maintenance/snapshot"}) {
      EXPECT_PRED2(has, post(path, key, token), "invalid auth token") << path;
    }
  }
  const std::string ann = R"({"name":"ann","password":"a"})";
  EXPECT_PRED2(has, post("auth/authenticate", ann), "token");
  at_store({"--user", "root:r", "user", "delete", "ann"});
  EXPECT_PRED2(has, post("auth/authenticate", ann), "authentication failed");
}

TEST_F(ProxyTest, ALockCallThatEndsWithoutTheLockLeavesNoKey) {
  start();
  start_proxy("http://" + endpoint());
  ASSERT_TRUE(connect().put("l/holder", ""));
  const auto has_keys = [this](int count) {
    return wait_until(
        [&] { return metric(endpoint(), "etcd_debugging_mvcc_keys_total") == count; });
  };
  for (const bool proxy_stops : {false, true}) {
    Process waiter({"/usr/bin/env", "curl", "--http2-prior-knowledge", "-d", R"({"name":"bA=="})",
                    "http://" + proxy_endpoint() + "/v3/lock/lock"},
                   dir_.path() / "waiter");
    ASSERT_TRUE(has_keys(2));
    (proxy_stops ? *proxy_ : waiter).kill(SIGTERM);
    EXPECT_TRUE(has_keys(1));
  }
}

TEST_F(ProxyTest, ABackupComesThroughIt) {
  start();
  start_proxy("http://" + endpoint());
  ASSERT_TRUE(behind().put("a", std::string(300'000, 'x')));
  const std::string file = (dir_.path() / "backup").string();
  int status = 1;
  const std::string text =
      run({CONCLAVE_BIN_DIR "/conclave", "--endpoints", proxy_endpoint(), "snapshot", "save", file},
          &status);
  EXPECT_EQ(status, 0) << text;
  run({CONCLAVE_BIN_DIR "/conclave", "snapshot", "status", file}, &status);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace conclave::test
