// The client port as curl sees it.

#include <nlohmann/json.hpp>

#include "tests/system/server/conclaved_fixture.h"

namespace conclave::test {
namespace {

using nlohmann::json;

class HttpTest : public ConclavedTest {
 protected:
  void SetUp() override { start(); }

  std::string curl(std::vector<std::string> arguments, const std::string& path) {
    std::vector<std::string> all{"/usr/bin/env", "curl", "-sS", "--max-time", "30"};
    for (std::string& argument : arguments) all.push_back(std::move(argument));
    all.push_back("http://" + endpoint() + path);
    return run(std::move(all));
  }
  // The body of the answer, and its status in `status_`.
  std::string ask(const std::string& path, std::vector<std::string> arguments = {}) {
    arguments.insert(arguments.end(), {"-w", "\n%{http_code}"});
    const std::string answer = curl(std::move(arguments), path);
    const std::size_t line = answer.rfind('\n');
    status_ = answer.substr(line + 1);
    return answer.substr(0, line);
  }
  json post(const std::string& path, const std::string& body) {
    const std::string text = ask("/v3/" + path, {"-d", body});
    json answer = json::parse(text, nullptr, /*allow_exceptions=*/false);
    EXPECT_FALSE(answer.is_discarded()) << path << ": " << text;
    return answer;
  }

  std::string status_;
};

TEST_F(HttpTest, KeysAreWrittenAndRead) {
  EXPECT_EQ(post("kv/put", R"({"key":"Zm9v","value":"YmFy"})")["header"]["revision"], "2");
  const json read = post("kv/range", R"({"key":"Zm9v"})");
  EXPECT_EQ(status_, "200");
  EXPECT_EQ(read["kvs"], json::parse(R"([{"key":"Zm9v","create_revision":"2","mod_revision":"2",
                                          "version":"1","value":"YmFy"}])"));
  EXPECT_EQ(read["count"], "1");
  const json txn = post("kv/txn", R"({"compare":[{"key":"Zm9v","target":"VERSION","version":"1"}],
                                      "success":[{"request_delete_range":{"key":"Zm9v"}}]})");
  EXPECT_EQ(txn["succeeded"], true);
  EXPECT_EQ(txn["responses"][0]["response_delete_range"]["deleted"], "1");
  EXPECT_FALSE(post("kv/range", R"({"key":"Zm9v"})").contains("kvs"));
}

// One request for each path, and a field that only its answer has.
TEST_F(HttpTest, EveryPathHasItsCall) {
  const json granted = post("lease/grant", R"({"TTL":"100","ID":"7"})");
  EXPECT_EQ(granted["TTL"], "100");
  post("kv/put", R"({"key":"YQ==","lease":"7"})");
  const std::vector<std::array<const char*, 3>> cases = {
      {"kv/deleterange", R"({"key":"eA=="})", "header"},
      {"kv/compaction", R"({"revision":"2"})", "header"},
      {"lease/timetolive", R"({"ID":"7","keys":true})", "keys"},
      {"kv/lease/timetolive", R"({"ID":"7","keys":true})", "grantedTTL"},
      {"lease/leases", "{}", "leases"},
      {"kv/lease/leases", "", "leases"},
      {"lease/revoke", R"({"ID":"7"})", "header"},
      {"cluster/member/list", "{}", "members"},
      {"maintenance/status", "{}", "dbSize"},
      {"maintenance/alarm", "{}", "header"},
      {"maintenance/hash", "{}", "hash"},
      {"maintenance/hashkv", "{}", "compact_revision"},
  };
  for (const auto& [path, body, field] : cases) {
    const json answer = post(path, body);
    EXPECT_EQ(status_, "200") << path;
    EXPECT_TRUE(answer.contains(field)) << path << ": " << answer;
  }
  EXPECT_EQ(post("maintenance/defragment", "{}"), json::object());
  for (const auto& [path, body, code] : {
           std::tuple("kv/lease/revoke", R"({"ID":"7"})", 5),
           std::tuple("cluster/member/add", "{}", 3),
           std::tuple("cluster/member/remove", R"({"ID":"1"})", 5),
           std::tuple("cluster/member/update", R"({"ID":"1","peerURLs":["http://a:1"]})", 5),
           std::tuple("cluster/member/promote", R"({"ID":"1"})", 5),
           std::tuple("maintenance/transfer-leadership", R"({"targetID":"1"})", 9),
           std::tuple("maintenance/downgrade", "{}", 3),
           std::tuple("auth/authenticate", "{}", 9),
       }) {
    EXPECT_EQ(post(path, body)["code"], code) << path;
  }
}

TEST_F(HttpTest, JsonHasOnlyTheFieldsOfEtcd) {
  const json status = post("maintenance/status", "{}");
  EXPECT_TRUE(status.contains("version")) << status;
  for (const char* own : {"server", "levels", "fingerprint", "host_name", "enforcer"}) {
    EXPECT_FALSE(status.contains(own)) << status;
  }
  // Like any unknown field, this one is ignored whatever its value is.
  EXPECT_EQ(post("cluster/member/add", R"({"late_vote":"x"})"), post("cluster/member/add", "{}"));
}

TEST_F(HttpTest, UsersShowATokenAndNoneIsNeededForHealth) {
  const std::string root = R"({"name":"root","password":"r"})";
  post("auth/user/add", root);
  post("auth/role/add", R"({"name":"root"})");
  post("auth/user/grant", R"({"user":"root","role":"root"})");
  EXPECT_TRUE(post("auth/enable", "{}").contains("header"));
  EXPECT_EQ(post("kv/range", R"({"key":"Zm9v"})")["message"], "etcdserver: user name is empty");
  EXPECT_EQ(status_, "400");
  const json login = post("auth/authenticate", root);
  const std::string token = "Authorization: " + login["token"].get<std::string>();
  const auto as_root = [&](const std::string& path, const std::string& body) {
    return json::parse(ask("/v3/" + path, {"-H", token, "-d", body}));
  };
  EXPECT_TRUE(as_root("kv/range", R"({"key":"Zm9v"})").contains("header"));
  EXPECT_EQ(as_root("auth/user/list", "{}")["users"], json::parse(R"(["root"])"));
  EXPECT_EQ(as_root("auth/user/get", R"({"name":"root"})")["roles"], json::parse(R"(["root"])"));
  EXPECT_EQ(as_root("auth/status", "{}")["enabled"], true);
  EXPECT_EQ(ask("/health"), R"({"health":"true","reason":""})");
  EXPECT_EQ(ask("/readyz"), "ok\n");
  EXPECT_TRUE(as_root("auth/disable", "{}").contains("header"));
}

TEST_F(HttpTest, ALockPassesOnWhenItsWaiterIsKilled) {
  for (const char* lease : {"5", "6", "7"}) {
    post("lease/grant", R"({"TTL":"1000","ID":")" + std::string(lease) + "\"}");
  }
  const std::string count = R"({"key":"YS8=","range_end":"YTA=","count_only":true})";
  const auto keys = [&] { return post("kv/range", count).value("count", "0"); };
  EXPECT_EQ(post("lock/lock", R"({"name":"YQ==","lease":"5"})")["key"], "YS81");
  const auto wait_for_it = [&](const std::string& lease) {
    const std::string body = R"({"name":"YQ==","lease":")" + lease + "\"}";
    return std::make_unique<Process>(
        std::vector<std::string>{"/usr/bin/env", "curl", "-sS", "-d", body,
                                 "http://" + endpoint() + "/v3/lock/lock"},
        dir_.path() / lease);
  };
  const auto killed = wait_for_it("6");
  ASSERT_TRUE(wait_until([&] { return keys() == "2"; }));
  const auto next = wait_for_it("7");
  ASSERT_TRUE(wait_until([&] { return keys() == "3"; }));
  killed->kill(SIGKILL);
  ASSERT_TRUE(wait_until([&] { return keys() == "2"; })) << "its place in the queue is kept";
  EXPECT_FALSE(next->poll());
  EXPECT_TRUE(post("lock/unlock", R"({"key":"YS81"})").contains("header"));
  EXPECT_EQ(next->wait(), 0);
  EXPECT_EQ(json::parse(next->output())["key"], "YS83");
}

TEST_F(HttpTest, AnElectionHasALeaderAndObservers) {
  post("lease/grant", R"({"TTL":"1000","ID":"5"})");
  EXPECT_EQ(post("election/leader", R"({"name":"ZQ=="})")["message"], "election: no leader");
  const json won = post("election/campaign", R"({"name":"ZQ==","lease":"5","value":"MQ=="})");
  EXPECT_EQ(won["leader"]["key"], "ZS81");
  const std::string leader = R"({"leader":)" + won["leader"].dump();
  EXPECT_TRUE(post("election/proclaim", leader + R"(,"value":"Mg=="})").contains("header"));
  EXPECT_EQ(post("election/leader", R"({"name":"ZQ=="})")["kv"]["value"], "Mg==");
  const std::string told =
      curl({"-N", "--max-time", "1", "-d", R"({"name":"ZQ=="})"}, "/v3/election/observe");
  EXPECT_EQ(json::parse(told.substr(0, told.find('\n')))["result"]["kv"]["value"], "Mg==");
  EXPECT_TRUE(post("election/resign", leader + "}").contains("header"));
  EXPECT_EQ(post("election/leader", R"({"name":"ZQ=="})")["message"], "election: no leader");
}

// Clients of etcd 3.4 read `error`, those of later versions `message`.
TEST_F(HttpTest, ErrorsHaveTheFieldsOfAllVersions) {
  const json answer = post("kv/put", R"({"key":"Zm9v","lease":"9"})");
  EXPECT_EQ(status_, "404");
  EXPECT_EQ(answer, json::parse(R"({"code":5,"error":"etcdserver: requested lease not found",
                                    "message":"etcdserver: requested lease not found"})"));
  EXPECT_EQ(post("kv/put", R"({"key":)")["code"], 3);
  EXPECT_EQ(status_, "400");
  EXPECT_EQ(post("nothing", "{}")["code"], 5);
  EXPECT_EQ(status_, "404");
  ask("/v3/kv/put");
  EXPECT_EQ(status_, "501") << "a GET";
}

TEST_F(HttpTest, StreamsAreLines) {
  post("kv/put", R"({"key":"Zm9v","value":"MQ=="})");
  Process watch({"/usr/bin/env", "curl", "-sSN", "http://" + endpoint() + "/v3/watch", "-d",
                 R"({"create_request":{"key":"Zm9v","start_revision":"2"}})"},
                dir_.path() / "watch");
  const auto lines = [&] {
    const std::string text = watch.output();
    return std::count(text.begin(), text.end(), '\n');
  };
  ASSERT_TRUE(wait_until([&] { return lines() == 2; })) << watch.output();
  post("kv/put", R"({"key":"Zm9v","value":"Mg=="})");
  ASSERT_TRUE(wait_until([&] { return lines() == 3; })) << watch.output();
  const std::string text = watch.output();
  const std::size_t last = text.rfind('\n', text.size() - 2) + 1;
  EXPECT_EQ(json::parse(text.substr(last))["result"]["events"][0]["kv"]["value"], "Mg==");

  post("lease/grant", R"({"TTL":"100","ID":"7"})");
  const std::string renewed = ask("/v3/lease/keepalive", {"-d", R"({"ID":"7"} {"ID":"8"})"});
  const std::size_t line = renewed.find('\n');
  EXPECT_EQ(json::parse(renewed.substr(0, line))["result"]["TTL"], "100");
  EXPECT_EQ(json::parse(renewed.substr(line))["result"]["ID"], "8");
}

TEST_F(HttpTest, LongValuesPass) {
  const std::string value(1'400'000, 'x');
  const auto file = dir_.path() / "request";
  std::ofstream(file) << R"({"key":"Zm9v","value":")" << value << "\"}";
  EXPECT_TRUE(json::parse(ask("/v3/kv/put", {"-d", "@" + file.string()})).contains("header"));
  EXPECT_EQ(post("kv/range", R"({"key":"Zm9v"})")["kvs"][0]["value"], value);
  std::ofstream(file) << R"({"key":"Zm9v","value":")" << std::string(5'000'000, 'x') << "\"}";
  EXPECT_EQ(json::parse(ask("/v3/kv/put", {"-d", "@" + file.string()}))["code"], 8);
}

TEST_F(HttpTest, PagesTellHowTheServerIs) {
  EXPECT_EQ(ask("/health"), R"({"health":"true","reason":""})");
  EXPECT_EQ(ask("/livez"), "ok\n");
  EXPECT_EQ(ask("/readyz?verbose&exclude=non_learner"),
            "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\nok\n");
  EXPECT_TRUE(json::parse(ask("/version")).contains("etcdserver"));
  ask("/health", {"-X", "POST"});
  EXPECT_EQ(status_, "405");
  ask("/else");
  EXPECT_EQ(status_, "404");
  post("maintenance/alarm", R"({"action":"ACTIVATE","memberID":"5","alarm":"NOSPACE"})");
  EXPECT_EQ(ask("/health"), R"({"health":"false","reason":"ALARM NOSPACE"})");
  EXPECT_EQ(status_, "503");
  EXPECT_EQ(ask("/health?exclude=NOSPACE"), R"({"health":"true","reason":""})");
  EXPECT_NE(ask("/metrics").find("\netcd_server_health_failures 1\n"), std::string::npos);
}

// The names by which etcd's dashboards and alerts ask.
TEST_F(HttpTest, MetricsHaveEtcdsNames) {
  post("kv/put", R"({"key":"Zm9v"})");
  post("kv/deleterange", R"({"key":"Zm9v"})");
  const std::string text = ask("/metrics");
  for (const char* line :
       {"etcd_debugging_mvcc_keys_total 0\n", "conclave_keys 1\n", "etcd_server_has_leader 1\n",
        "etcd_server_is_leader 1\n", "etcd_mvcc_put_total 1\n",
        "etcd_server_leader_changes_seen_total 1\n", "etcd_server_quota_backend_bytes ",
        "etcd_mvcc_db_total_size_in_bytes ", "etcd_mvcc_db_total_size_in_use_in_bytes ",
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} ",
        "etcd_disk_backend_commit_duration_seconds_count ", "etcd_server_proposals_pending 0\n",
        "etcd_network_client_grpc_received_bytes_total ", "process_resident_memory_bytes ",
        "grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\","
        "grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 1\n",
        "grpc_server_handled_total{grpc_code=\"Unavailable\",grpc_method=\"Put\","
        "grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 0\n",
        "etcd_server_client_requests_total{type=\"unary\",client_api_version=\"unknown\"} ",
        "etcd_debugging_mvcc_watcher_total 0\n"}) {
    EXPECT_NE(text.find(std::string("\n") + line), std::string::npos) << line;
  }
}

TEST_F(HttpTest, BothVersionsOfHttpHaveTheSame) {
  EXPECT_EQ(ask("/livez", {"--http2-prior-knowledge"}), "ok\n");
  EXPECT_EQ(status_, "200");
  const std::string range =
      ask("/v3/kv/range", {"--http2-prior-knowledge", "-d", R"({"key":"YQ=="})"});
  EXPECT_TRUE(json::parse(range).contains("header"));
}

TEST_F(HttpTest, ABrowserMayAskOnlyIfTheOperatorAllowsIt) {
  ask("/v3/kv/range", {"-X", "OPTIONS", "-H", "Origin: http://page"});
  EXPECT_EQ(status_, "403");
  ASSERT_EQ(stop_server(), 0);
  std::vector<std::string> words = command(data_dir());
  words.emplace_back("--cors=*");
  server_ = std::make_unique<Process>(std::move(words), log_path());
  ASSERT_TRUE(wait_until([this] { return answers(); }));
  const std::string answer =
      curl({"-i", "-X", "OPTIONS", "-H", "Origin: http://page"}, "/v3/kv/range");
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 200 OK\r\n"));
  EXPECT_NE(answer.find("access-control-allow-origin: *\r\n"), std::string::npos) << answer;
}

}  // namespace
}  // namespace conclave::test
