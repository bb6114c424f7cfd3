#include "conclave/conclaved/flags.h"

#include <filesystem>
#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

#include "conclave/conclaved/own_store.h"

#include "tests/support/fresh_directory.h"

namespace conclave::server {
namespace {

using Variables = Environment;

Result<CommandLine> parse(const std::vector<std::string>& arguments,
                          const Variables& variables = {}) {
  return parse_command_line(arguments, variables);
}

Config config(const std::vector<std::string>& arguments, Variables variables = {}) {
  const auto line = parse(arguments, std::move(variables));
  EXPECT_TRUE(line && line->config) << (line ? "no config" : line.error().message);
  return line && line->config ? *line->config : Config{};
}

std::string refusal(const std::vector<std::string>& arguments, Variables variables = {}) {
  const auto line = parse(arguments, std::move(variables));
  if (line) return "accepted";
  EXPECT_EQ(line.error().code, Errc::invalid_argument);
  EXPECT_EQ(line.error().message.find('\n'), std::string::npos);
  return line.error().message;
}

TEST(Flags, ADirectoryWithACrIsUsedOnlyIfItAloneHasData) {
  const test::FreshDirectory directory;
  const auto fill = [](const std::string& path, const char* entry) {
    std::filesystem::create_directories(path);
    std::ofstream(path + "/" + entry) << "x";
  };
  const std::string data = directory.path() + "/data";
  const std::string wal = directory.path() + "/wal";
  const Variables saved{{"CONCLAVE_DATA_DIR", data + "\r"}, {"ETCD_WAL_DIR", wal + "\r"}};
  fill(data + "\r", "tls");
  EXPECT_EQ(config({}, saved).node.data_dir, data);
  EXPECT_TRUE(config({}, saved).notices.empty());

  fill(data, "lost+found");
  fill(data + "\r", "member");
  fill(wal + "\r", "log-1");
  const Config kept = config({}, saved);
  EXPECT_EQ(kept.node.data_dir, data + "\r");
  EXPECT_EQ(kept.node.wal_dir, wal + "\r");
  ASSERT_EQ(kept.notices.size(), 2U);
  EXPECT_NE(kept.notices[0].find("$'" + data + "\\r'"), std::string::npos) << kept.notices[0];

  const Config corrected = config({"--data-dir", data});
  EXPECT_EQ(corrected.node.data_dir, data);
  EXPECT_EQ(corrected.notices.size(), 1U);

  fill(data, "member");
  EXPECT_NE(refusal({}, saved).find("both " + data + " and "), std::string::npos);

  // Without --data-dir, the name gives the directory.
  fill(data + "\r.conclave", "member");
  EXPECT_EQ(config({"--name", data + "\r"}).node.data_dir, data + "\r.conclave");
}

TEST(Flags, DefaultsServeALockUserOnThisMachine) {
  const Config defaults = config({});
  EXPECT_EQ(defaults.front.listen_urls, std::vector{*parse_url("http://127.0.0.1:2379")});
  EXPECT_EQ(defaults.node.client_urls, std::vector<std::string>{"http://127.0.0.1:2379"});
  EXPECT_EQ(defaults.node.peer_urls, std::vector<std::string>{"http://localhost:2380"});
  EXPECT_EQ(defaults.node.name, "default");
  EXPECT_EQ(defaults.node.data_dir, "default.conclave");
  EXPECT_EQ(defaults.node.cluster_token, "conclave-cluster");
  EXPECT_EQ(defaults.node.heartbeat_interval, std::chrono::milliseconds(100));
  EXPECT_EQ(defaults.node.election_timeout, std::chrono::milliseconds(1000));
  EXPECT_EQ(defaults.node.quota_bytes, std::uint64_t{2} << 30);
  EXPECT_EQ(defaults.node.max_request_bytes, 1572864U);
  EXPECT_EQ(defaults.front.max_request_bytes, 1572864U);
  EXPECT_EQ(defaults.node.max_txn_operations, 128U);
  EXPECT_EQ(defaults.node.max_watch_streams, 100000U);
  EXPECT_EQ(defaults.node.max_watchers_per_stream, 100000U);
  EXPECT_EQ(defaults.node.history_retention, std::chrono::hours(1));
  EXPECT_TRUE(defaults.node.history_yields_to_quota);
  EXPECT_EQ(defaults.node.history_revisions, 0);
  EXPECT_EQ(defaults.front.max_concurrent_streams, UINT32_MAX);
  EXPECT_EQ(defaults.node.watch_progress_interval, std::chrono::minutes(10));
  EXPECT_EQ(defaults.log.outputs, std::vector<std::string>{"stderr"});
  EXPECT_TRUE(defaults.notices.empty());
}

TEST(Flags, EachFlagSetsItsOption) {
  const Config all = config({"--name=m1",
                             "--data-dir",
                             "/d",
                             "--listen-client-urls",
                             "https://10.0.0.1:1,http://[::1]:2",
                             "--advertise-client-urls",
                             "https://m1.example:1",
                             "--heartbeat-interval=50",
                             "--election-timeout=500",
                             "--quota-backend-bytes=4096",
                             "--max-request-bytes=1000",
                             "--max-txn-ops=9",
                             "--max-watch-streams=11",
                             "--max-watchers-per-stream=12",
                             "--max-concurrent-streams=7",
                             "--watch-progress-notify-interval=90s",
                             "--initial-advertise-peer-urls",
                             "http://m1.example:2380",
                             "--listen-peer-urls=http://0.0.0.0:2380",
                             "--trust-network",
                             "--initial-cluster",
                             "m1=http://m1.example:2380",
                             "--initial-cluster-token=t",
                             "--initial-cluster-state=new",
                             "--cert-file=c",
                             "--key-file=k",
                             "--trusted-ca-file=ca",
                             "--client-cert-auth",
                             "--auth-token-ttl=7",
                             "--bcrypt-cost=5",
                             "--log-level=debug",
                             "--log-format=json",
                             "--log-outputs=stdout,/l,default,stderr"});
  EXPECT_EQ(all.node.name, "m1");
  EXPECT_EQ(all.node.data_dir, "/d");
  EXPECT_EQ(all.front.listen_urls.size(), 2U);
  EXPECT_EQ(all.node.client_urls, std::vector<std::string>{"https://m1.example:1"});
  EXPECT_EQ(all.node.peer_urls, std::vector<std::string>{"http://m1.example:2380"});
  EXPECT_EQ(all.node.heartbeat_interval, std::chrono::milliseconds(50));
  EXPECT_EQ(all.node.election_timeout, std::chrono::milliseconds(500));
  EXPECT_EQ(all.node.quota_bytes, 4096U);
  EXPECT_EQ(all.node.max_request_bytes, 1000U);
  EXPECT_EQ(all.node.max_txn_operations, 9U);
  EXPECT_EQ(all.node.max_watch_streams, 11U);
  EXPECT_EQ(all.node.max_watchers_per_stream, 12U);
  EXPECT_EQ(all.front.max_concurrent_streams, 7U);
  EXPECT_EQ(all.node.watch_progress_interval, std::chrono::seconds(90));
  EXPECT_EQ(all.node.cluster_token, "t");
  EXPECT_EQ(all.front.tls.certificate, "c");
  EXPECT_EQ(all.front.tls.private_key, "k");
  EXPECT_EQ(all.front.tls.trusted_ca, "ca");
  EXPECT_TRUE(all.front.tls.require_client_certificate);
  EXPECT_TRUE(all.front.certificates_name_users);
  EXPECT_EQ(all.node.token_time_to_live, std::chrono::seconds(7));
  EXPECT_EQ(all.node.bcrypt_cost, 5);
  EXPECT_EQ(all.node.signed_tokens, nullptr);
  const Config with_ca = config({"--cert-file=c", "--key-file=k", "--trusted-ca-file=ca",
                                 "--listen-client-urls=https://127.0.0.1:1"});
  EXPECT_TRUE(with_ca.front.tls.require_client_certificate) << "as etcd takes it";
  EXPECT_FALSE(with_ca.front.certificates_name_users) << "as etcd takes it";
  EXPECT_EQ(all.log.level, LogLevel::debug);
  EXPECT_EQ(all.log.format, LogFormat::json);
  EXPECT_EQ(all.log.outputs, (std::vector<std::string>{"stdout", "/l", "stderr"}));
}

TEST(Flags, ADataDirectoryFollowsTheName) {
  EXPECT_EQ(config({"--name=m1"}).node.data_dir, "m1.conclave");
}

TEST(Flags, AWildcardIsNotAdvertised) {
  EXPECT_EQ(config({"--listen-client-urls=http://0.0.0.0:7"}).node.client_urls,
            std::vector<std::string>{"http://localhost:7"});
}

TEST(Flags, AnEnvironmentVariableStandsInAndTheFlagWins) {
  const Variables variables = {
      {"CONCLAVE_NAME", "env"}, {"CONCLAVE_MAX_TXN_OPS", "5"}, {"CONCLAVE_DATA_DIR", ""}};
  const Config mixed = config({"--name=flag"}, variables);
  EXPECT_EQ(mixed.node.name, "flag");
  EXPECT_EQ(mixed.node.max_txn_operations, 5U);
  EXPECT_EQ(mixed.node.data_dir, "flag.conclave") << "an empty variable is none";
}

TEST(Flags, EveryLimitIsAVariableToo) {
  const Config limited = config({}, {{"CONCLAVE_MAX_REQUEST_BYTES", "1000"},
                                     {"CONCLAVE_MAX_TXN_OPS", "5"},
                                     {"CONCLAVE_MAX_CONCURRENT_STREAMS", "6"},
                                     {"CONCLAVE_QUOTA_BACKEND_BYTES", "7000"}});
  EXPECT_EQ(limited.node.max_request_bytes, 1000U);
  EXPECT_EQ(limited.front.max_request_bytes, 1000U);
  EXPECT_EQ(limited.node.max_txn_operations, 5U);
  EXPECT_EQ(limited.front.max_concurrent_streams, 6U);
  EXPECT_EQ(limited.node.quota_bytes, 7000U);
  EXPECT_EQ(config({"--quota-backend-bytes=0"}).node.quota_bytes, std::uint64_t{2} << 30);
}

TEST(Flags, CompactionTakesAnAgeOrACount) {
  const auto by_age = [](const std::string& retention) {
    return config({"--auto-compaction-retention=" + retention}).node.history_retention;
  };
  EXPECT_EQ(by_age("0"), std::chrono::seconds(0));
  EXPECT_EQ(by_age("2"), std::chrono::hours(2));
  EXPECT_EQ(by_age("90s"), std::chrono::seconds(90));
  EXPECT_FALSE(config({"--auto-compaction-retention=1h"}).node.history_yields_to_quota)
      << "what is asked for is kept";
  const Config by_count =
      config({"--auto-compaction-mode=revision", "--auto-compaction-retention=1000"});
  EXPECT_EQ(by_count.node.history_retention, std::chrono::seconds(0));
  EXPECT_EQ(by_count.node.history_revisions, 1000);
}

TEST(Flags, HelpAndVersionAreTexts) {
  const auto help = parse({"--help"});
  ASSERT_TRUE(help && !help->config);
  for (const char* expected : {"--listen-client-urls URLS", "usage: conclaved", "where etcd has it",
                               "Exit status", "--auto-compaction-retention"}) {
    EXPECT_NE(help->text.find(expected), std::string::npos) << expected << "\n" << help->text;
  }
  std::istringstream lines(help->text);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 80U) << line;
  const auto version = parse({"--version", "--name=x"});
  ASSERT_TRUE(version && !version->config);
  EXPECT_EQ(version->text.find("conclaved "), 0U);
}

struct Wrong {
  std::vector<std::string> arguments;
  std::string message;
};

TEST(Flags, OfTheClientPort) {
  const Config plain = config({});
  EXPECT_TRUE(plain.front.http_urls.empty());
  EXPECT_EQ(plain.front.access.origins, std::vector<std::string>{"none"});
  const Config set = config(
      {"--listen-client-http-urls=http://127.0.0.1:1", "--cors=http://a, http://b",
       "--listen-metrics-urls=http://127.0.0.1:2,http://127.0.0.1:3", "--host-whitelist=store",
       "--enable-grpc-gateway=false", "--max-connections=5", "--max-resets-per-second=7",
       "--max-client-memory=33554432", "--tls-handshake-timeout=3s"});
  EXPECT_EQ(set.front.http_urls.size(), 1U);
  EXPECT_EQ(set.front.metrics_urls.size(), 2U);
  EXPECT_EQ(set.front.access.origins, (std::vector<std::string>{"http://a", "http://b"}));
  EXPECT_EQ(set.front.access.hosts, std::vector<std::string>{"store"});
  EXPECT_FALSE(set.front.access.has_api);
  EXPECT_EQ(set.front.max_connections, 5U);
  EXPECT_EQ(plain.front.max_client_memory_bytes, front::kDefaultClientMemoryBytes);
  EXPECT_EQ(set.front.max_client_memory_bytes, 32U << 20);
  EXPECT_EQ(set.front.max_resets_per_second, 7U);
  EXPECT_EQ(set.front.tls_handshake_timeout, std::chrono::seconds(3));
}

TEST(Flags, OfTls) {
  const Config set = config({"--listen-client-urls=https://127.0.0.1:1", "--cert-file=c",
                             "--key-file=k", "--trusted-ca-file=ca", "--client-crl-file=r",
                             "--client-cert-allowed-cn=a,b", "--tls-min-version=TLS1.3"});
  EXPECT_EQ(set.front.tls.revoked, "r");
  EXPECT_EQ(set.front.tls.allowed_names, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(set.front.tls.version_min, tls::Files::Version::tls13);
  EXPECT_FALSE(set.auto_tls);
  EXPECT_TRUE(config({"--listen-client-urls=https://127.0.0.1:1", "--auto-tls"}).auto_tls);
}

class WrongFlags : public ::testing::TestWithParam<Wrong> {};

TEST_P(WrongFlags, AreRefusedInOneLine) {
  EXPECT_EQ(refusal(GetParam().arguments), GetParam().message);
}

INSTANTIATE_TEST_SUITE_P(
    Parsing, WrongFlags,
    ::testing::Values(
        Wrong{{"--nam=x"}, "--nam is no flag of conclaved or etcd; did you mean --name?"},
        Wrong{{"--initial-clutser", "x"},
              "--initial-clutser is no flag of conclaved or etcd; did you mean --initial-cluster?"},
        Wrong{{"--no-such-flag"}, "--no-such-flag is no flag of conclaved or etcd"},
        Wrong{{"serve"}, "unexpected argument 'serve'"},
        Wrong{{"--client-cert-auth", "true"}, "unexpected argument 'true'"},
        Wrong{{"--name"}, "--name needs a value: name of this member"}));

INSTANTIATE_TEST_SUITE_P(
    Values, WrongFlags,
    ::testing::Values(
        Wrong{{"--election-timeout=1s"}, "--election-timeout=1s: not a number from 1 to 50000"},
        Wrong{{"--heartbeat-interval=0"}, "--heartbeat-interval=0: not a number from 1 to 10000"},
        Wrong{{"--max-txn-ops=-1"}, "--max-txn-ops=-1: not a number from 1 to 1000000"},
        Wrong{{"--quota-backend-bytes=2GB"},
              "--quota-backend-bytes=2GB: not a number from 0 to 70368744177664"},
        Wrong{{"--bcrypt-cost=3"}, "--bcrypt-cost=3: not a number from 4 to 31"},
        Wrong{{"--max-request-bytes=0"},
              "--max-request-bytes=0: not a number from 1 to 1073741824"},
        Wrong{{"--max-concurrent-streams=0"},
              "--max-concurrent-streams=0: not a number from 1 to 4294967295"},
        Wrong{{"--listen-client-urls=127.0.0.1:2379"},
              "--listen-client-urls=127.0.0.1:2379: \"127.0.0.1:2379\" is not of the form "
              "http://host:port"},
        Wrong{{"--listen-client-urls=http://example.org:2379"},
              "--listen-client-urls=http://example.org:2379: \"example.org\" is no IP address to "
              "listen on"},
        Wrong{{"--advertise-client-urls=x"},
              "--advertise-client-urls=x: \"x\" is not of the form http://host:port"},
        Wrong{{"--listen-peer-urls=x"},
              "--listen-peer-urls=x: \"x\" is not of the form http://host:port"},
        Wrong{{"--client-cert-auth=maybe"}, "--client-cert-auth=maybe: neither true nor false"},
        Wrong{{"--watch-progress-notify-interval=5"},
              "--watch-progress-notify-interval=5: not a time such as 10m or 500ms"},
        Wrong{{"--auto-compaction-retention=soon"},
              "--auto-compaction-retention=soon: neither a number of hours nor a duration of a "
              "second or more such as 5m"},
        Wrong{{"--auto-compaction-retention=5ms"},
              "--auto-compaction-retention=5ms: neither a number of hours nor a duration of a "
              "second or more such as 5m"},
        Wrong{{"--auto-compaction-mode=never"},
              "--auto-compaction-mode=never: not one of: periodic, revision"},
        Wrong{{"--log-level=loud"},
              "--log-level=loud: not one of: debug, dpanic, error, fatal, info, panic, warn"},
        Wrong{{"--log-format=xml"}, "--log-format=xml: not one of: console, json"},
        Wrong{{"--max-txn-ops", ""}, "--max-txn-ops=: not a number from 1 to 1000000"}));

INSTANTIATE_TEST_SUITE_P(
    Combinations, WrongFlags,
    ::testing::Values(
        Wrong{{"--heartbeat-interval=300"},
              "--election-timeout=1000: must be at least 5 times --heartbeat-interval (300)"},
        Wrong{{"--listen-client-urls=https://127.0.0.1:1", "--cert-file=c"},
              "--listen-client-urls=https://127.0.0.1:1: https needs --cert-file and --key-file"},
        Wrong{{"--listen-client-urls=https://127.0.0.1:1", "--cert-file=c", "--key-file=k",
               "--client-cert-auth"},
              "--client-cert-auth=true: needs --trusted-ca-file"},
        Wrong{{"--listen-client-urls=https://127.0.0.1:1", "--cert-file=c", "--key-file=k",
               "--client-crl-file=r"},
              "--client-crl-file=r: needs --trusted-ca-file"},
        Wrong{{"--listen-metrics-urls=https://127.0.0.1:1"},
              "--listen-metrics-urls=https://127.0.0.1:1: https needs --cert-file and --key-file"},
        Wrong{{"--listen-client-http-urls=https://[::1]:1"},
              "--listen-client-http-urls=https://[::1]:1: https needs --cert-file and --key-file"},
        Wrong{{"--peer-client-key-file=k"},
              "--peer-client-key-file=k: needs --peer-client-cert-file"},
        Wrong{{"--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"},
              "--tls-min-version=TLS1.3: is above --tls-max-version"},
        Wrong{{"--header-timeout=5ms"}, "--header-timeout=5ms: must be at least 1s"},
        Wrong{{"--auto-compaction-mode=revision"},
              "--auto-compaction-mode=revision: needs --auto-compaction-retention, the count of "
              "revisions to keep"},
        Wrong{{"--initial-cluster-state=old"},
              "--initial-cluster-state=old: not one of: auto, existing, new"},
        Wrong{{"--listen-peer-urls=https://127.0.0.1:1"},
              "--listen-peer-urls=https://127.0.0.1:1: https needs --peer-cert-file and "
              "--peer-key-file"},
        Wrong{{"--listen-peer-urls=http://a.host:1"},
              "--listen-peer-urls=http://a.host:1: \"a.host\" is no IP address to listen on"},
        Wrong{{"--listen-peer-urls=https://127.0.0.1:1", "--peer-cert-file=c", "--peer-key-file=k",
               "--peer-client-cert-auth"},
              "--peer-client-cert-auth=true: needs --peer-trusted-ca-file"}));

class WrongBeginning : public ::testing::TestWithParam<Wrong> {};

// These errors matter only for a new member; one that has data starts anyway.
TEST_P(WrongBeginning, IsLeftToTheMember) {
  const auto error = config(GetParam().arguments).node.bootstrap_error;
  ASSERT_TRUE(error);
  EXPECT_EQ(error->code, Errc::invalid_argument);
  EXPECT_EQ(error->message, GetParam().message);
}

INSTANTIATE_TEST_SUITE_P(
    InitialCluster, WrongBeginning,
    ::testing::Values(
        Wrong{{"--initial-cluster=a=http://h:1,b=http://i:1"},
              "--initial-cluster=a=http://h:1,b=http://i:1: does not name this member, "
              "--name=default"},
        Wrong{{"--initial-cluster=a=http://localhost:2380"},
              "--initial-cluster=a=http://localhost:2380: does not name this member, "
              "--name=default"},
        Wrong{{"--initial-cluster=default=http://h:1"},
              "--initial-cluster=default=http://h:1: differs from "
              "--initial-advertise-peer-urls=http://localhost:2380"},
        Wrong{{"--initial-cluster=default"},
              "--initial-cluster=default: \"default\" is not of the form NAME=http://host:port"},
        Wrong{{"--initial-cluster-state=existing"},
              "--initial-cluster-state=existing: needs --initial-cluster with the members of the "
              "cluster and this one"}));

TEST(Flags, AnEmptyMemberAsksTheOthersUnlessItIsToldToFound) {
  EXPECT_TRUE(config({}).node.is_state_auto);
  EXPECT_FALSE(config({"--initial-cluster-state=new"}).node.is_state_auto);
}

TEST(Flags, AClusterOfThreeIsRead) {
  const Config three = config({"--name=b", "--initial-advertise-peer-urls=http://10.0.0.2:2380",
                               "--listen-peer-urls=http://10.0.0.2:2380", "--pre-vote=false",
                               "--trust-network", "--initial-cluster-state=new",
                               "--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,"
                               "c=http://10.0.0.3:2380,c=http://10.0.0.4:2380"});
  ASSERT_EQ(three.node.initial_cluster.size(), 3U);
  EXPECT_EQ(three.node.initial_cluster[2].name, "c");
  EXPECT_EQ(three.node.initial_cluster[2].peer_urls.size(), 2U);
  EXPECT_EQ(three.node.listen_peer_urls, std::vector<std::string>{"http://10.0.0.2:2380"});
  EXPECT_FALSE(three.node.joins);
  EXPECT_FALSE(three.node.pre_vote);
  EXPECT_TRUE(three.node.strict_reconfig_check);
}

TEST(Flags, AMemberTakesTheSpellingOfItsAddressThatTheOthersUse) {
  const Config one = config({"--name=b", "--initial-advertise-peer-urls=http://[::1]:2380",
                             "--initial-cluster=b=http://[0:0:0:0:0:0:0:1]:2380"});
  EXPECT_EQ(one.node.peer_urls, std::vector<std::string>{"http://[0:0:0:0:0:0:0:1]:2380"});
}

TEST(Flags, AMemberAloneListensForNoOthers) {
  EXPECT_TRUE(config({}).node.listens_only_for_others);
  EXPECT_FALSE(config({"--listen-peer-urls=http://127.0.0.1:2380"}).node.listens_only_for_others);
}

TEST(Flags, APortMayBeAnyFreeOne) {
  EXPECT_EQ(config({"--advertise-client-urls=http://0.0.0.0:0"}).node.client_urls.size(), 1U);
  const Config free = config({"--listen-client-urls=http://127.0.0.1:0"});
  EXPECT_EQ(free.front.listen_urls[0].port, 0);
  EXPECT_TRUE(free.advertises_listen_urls) << "once the port is known";
  EXPECT_FALSE(config({"--advertise-client-urls=http://h:1"}).advertises_listen_urls);
}

TEST(Flags, AShortProgressIntervalIsTakenAsEtcdTakesIt) {
  const auto interval = [](const char* text) {
    return config({std::string("--watch-progress-notify-interval=") + text})
        .node.watch_progress_interval;
  };
  EXPECT_EQ(interval("5ms"), std::chrono::milliseconds(100));
  EXPECT_EQ(interval("101ms"), std::chrono::milliseconds(101));
  EXPECT_EQ(interval("0s"), std::chrono::minutes(10));
}

TEST(Flags, ACertificateWithoutHttpsIsNoted) {
  EXPECT_EQ(config({"--cert-file=c"}).notices,
            std::vector<std::string>{
                "--cert-file is of no use: no URL in --listen-client-urls is https"});
}

TEST(Flags, AGuardWithoutEffectIsRefused) {
  for (const std::string flag :
       {"--client-cert-auth=true", "--trusted-ca-file=ca", "--client-crl-file=r",
        "--client-cert-allowed-cn=a", "--client-cert-allowed-hostname=h"}) {
    EXPECT_EQ(refusal({flag}),
              flag + ": keeps nobody out, because no URL in --listen-client-urls is https");
  }
  for (const std::string flag :
       {"--peer-client-cert-auth=true", "--peer-trusted-ca-file=ca", "--peer-crl-file=r",
        "--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=h"}) {
    EXPECT_EQ(refusal({flag, "--trust-network"}),
              flag + ": keeps nobody out, because no URL in --listen-peer-urls is https");
  }
  EXPECT_EQ(refusal({"--client-cert-auth=false", "--trusted-ca-file="}), "accepted");
  EXPECT_EQ(refusal({"--listen-client-urls=http://127.0.0.1:1,https://10.0.0.1:1", "--auto-tls",
                     "--trusted-ca-file=ca"}),
            "accepted");
}

TEST(Flags, APeerPortOnTheNetworkNeedsACaOrTrust) {
  for (const std::string urls : {"http://0.0.0.0:1", "http://[::]:1", "https://10.0.0.1:1",
                                 "http://127.0.0.1:1,http://10.0.0.1:1"}) {
    const std::vector<std::string> flags{"--listen-peer-urls=" + urls, "--peer-auto-tls"};
    EXPECT_NE(refusal(flags).find("--trust-network"), std::string::npos) << urls;
    EXPECT_EQ(refusal(flags, {{"CONCLAVE_TRUST_NETWORK", "true"}}), "accepted") << urls;
  }
  const auto with_ca = [](const std::string& urls) {
    return refusal({"--listen-peer-urls=" + urls, "--peer-cert-file=c", "--peer-key-file=k",
                    "--peer-trusted-ca-file=ca"});
  };
  EXPECT_EQ(with_ca("https://0.0.0.0:1,http://[::1]:2,http://localhost:3"), "accepted");
  EXPECT_NE(with_ca("https://10.0.0.1:1,http://10.0.0.1:2"), "accepted");
}

TEST(Flags, DataChecksHaveTheFlagNamesOfEachEtcdVersion) {
  const Config checks = config({"--corrupt-check-time=2h", "--initial-corrupt-check"});
  EXPECT_EQ(checks.node.corrupt_check_interval, std::chrono::hours(2));
  EXPECT_TRUE(checks.node.initial_corrupt_check);
  EXPECT_TRUE(config({"--experimental-initial-corrupt-check=true"}).node.initial_corrupt_check);
  const Config gates = config({"--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true"});
  EXPECT_TRUE(gates.node.initial_corrupt_check);
  EXPECT_EQ(gates.notices, std::vector<std::string>{"--feature-gates has CompactHashCheck=true, "
                                                    "which changes nothing here"});
  EXPECT_FALSE(config({}).node.initial_corrupt_check);
}

TEST(Flags, AProxyHasTheEndpointsOfAStore) {
  EXPECT_FALSE(config({}).proxy);
  EXPECT_FALSE(config({"--proxy=off"}).proxy) << "as etcd 2 wrote it";
  const auto proxy = config({"--proxy", "https://a:1,b:2", "--proxy-max-age=5s",
                             "--proxy-trusted-ca-file=ca", "--max-watchers-per-stream=7"})
                         .proxy;
  ASSERT_TRUE(proxy);
  EXPECT_EQ(proxy->endpoints, (std::vector<std::string>{"https://a:1", "b:2"}));
  EXPECT_EQ(proxy->read_age_max, std::chrono::seconds(5));
  EXPECT_EQ(proxy->tls.ca_file, "ca");
  EXPECT_EQ(proxy->watchers_per_stream_max, 7U);
  EXPECT_EQ(refusal({"--proxy=on"}),
            "--proxy=on: endpoint \"on\": it has no port; host:port is expected");
}

TEST(Flags, AProxyIsNotItsOwnStore) {
  EXPECT_EQ(refusal({"--proxy=localhost:2379"}),
            "--proxy=localhost:2379: the proxy itself listens there; see --listen-client-urls");
  const std::string listen = "--listen-client-urls=http://10.0.0.9:2379,http://0.0.0.0:7";
  EXPECT_NE(refusal({"--proxy=a:1,http://10.0.0.9:2379", listen}), "accepted");
  EXPECT_NE(refusal({"--proxy=127.0.0.1:7", listen}), "accepted");
  EXPECT_EQ(refusal({"--proxy=127.0.0.1:2379,203.0.113.77:7", listen}), "accepted");
  EXPECT_NE(refusal({"--proxy=127.0.1.1:7", listen}), "accepted");
  EXPECT_NE(refusal({"--proxy=LOCALHOST:7", listen}), "accepted");
  EXPECT_EQ(refusal({"--proxy=[::1]:7,127.example:7", listen}), "accepted");
  EXPECT_NE(refusal({"--proxy=[::1]:7", "--listen-client-urls=http://[::]:7"}), "accepted");
  EXPECT_NE(refusal({"--proxy=localhost:7", "--listen-client-urls=http://[::1]:7"}), "accepted");
  const std::vector<std::string> own{"10.0.0.1"};
  EXPECT_TRUE(reaches({.host = "10.0.0.1", .port = 7}, {"http", "0.0.0.0", 7}, own));
  EXPECT_FALSE(reaches({.host = "10.0.0.2", .port = 7}, {"http", "0.0.0.0", 7}, own));
  EXPECT_FALSE(reaches({.host = "10.0.0.1", .port = 7}, {"http", "127.0.0.1", 7}, own));
}

TEST(Flags, AWrongVariableIsNamed) {
  EXPECT_EQ(refusal({}, {{"CONCLAVE_ELECTION_TIMEOUT", "soon"}}),
            "CONCLAVE_ELECTION_TIMEOUT=soon: not a number from 1 to 50000");
}

}  // namespace
}  // namespace conclave::server
