// Starts conclaved as people start etcd: with the flags, variables and files that are common on
// their machines; only ports and paths are changed.

#include <fstream>
#include <set>
#include <sstream>

#include "tests/support/certificate.h"
#include "tests/support/notify_socket.h"
#include "tests/system/server/conclaved_fixture.h"

namespace conclave::test {
namespace {

class EtcdSettings : public ConclavedTest {
 protected:
  void SetUp() override {
    std::ofstream(certificate()) << kCertificate;
    std::ofstream(key()) << kPrivateKey;
  }
  std::string certificate() const { return dir_.path() / "server.crt"; }
  std::string key() const { return dir_.path() / "server.key"; }
  std::string url(const std::string& scheme = "http") const { return scheme + "://" + endpoint(); }
  std::string peer_url(const std::string& scheme = "http") const {
    return scheme + "://127.0.0.1:" + std::to_string(peer_port_);
  }

  // Starts the server with `variables` in the environment, and checks that it serves.
  void serve(const std::vector<std::string>& variables, const std::vector<std::string>& arguments,
             const TlsOptions& tls = {}) {
    std::vector<std::string> words = {"/usr/bin/env"};
    words.insert(words.end(), variables.begin(), variables.end());
    words.push_back(CONCLAVE_BIN_DIR "/conclaved");
    words.insert(words.end(), arguments.begin(), arguments.end());
    server_ = std::make_unique<Process>(words, log_path());
    auto client = Client::connect({.endpoints = {endpoint()}, .tls = tls});
    ASSERT_TRUE(client) << client.error().message;
    ASSERT_TRUE(wait_until([&] {
      return server_->poll() || client->put("key", "value", {.timeout = std::chrono::seconds(1)});
    }));
    ASSERT_FALSE(server_->poll()) << server_->output();
    EXPECT_TRUE(wait_until([this] { return says("ready to serve client requests"); }))
        << server_->output();
  }
  bool says(const std::string& text) const {
    return server_->output().find(text) != std::string::npos;
  }
  TlsOptions tls() const {
    return {.ca_file = certificate(), .cert_file = certificate(), .key_file = key()};
  }

  const std::uint16_t peer_port_ = free_port();
};

TEST_F(EtcdSettings, FlagsOfAKubernetesControlPlane) {
  const std::string metrics = "http://127.0.0.1:" + std::to_string(free_port());
  serve({},
        {"--advertise-client-urls=" + url("https"), "--cert-file=" + certificate(),
         "--client-cert-auth=true", "--data-dir=" + data_dir().string(),
         "--experimental-initial-corrupt-check=true",
         "--experimental-watch-progress-notify-interval=5s",
         "--initial-advertise-peer-urls=" + peer_url("https"),
         "--initial-cluster=node-1=" + peer_url("https"), "--key-file=" + key(),
         "--listen-client-urls=" + url("https"), "--listen-metrics-urls=" + metrics,
         "--listen-peer-urls=" + peer_url("https"), "--name=node-1",
         "--peer-cert-file=" + certificate(), "--peer-client-cert-auth=true",
         "--peer-key-file=" + key(), "--peer-trusted-ca-file=" + certificate(),
         "--snapshot-count=10000", "--trusted-ca-file=" + certificate()},
        tls());
  EXPECT_TRUE(says("name=node-1"));
  EXPECT_EQ(run({"/usr/bin/env", "curl", "-sS", metrics + "/health?serializable=true"}),
            R"({"health":"true","reason":""})")
      << "as the kubelet asks";
  EXPECT_TRUE(says("--snapshot-count changes nothing here"));
}

TEST_F(EtcdSettings, VariablesOfDebiansService) {
  serve({"DAEMON_ARGS=", "ETCD_NAME=web-3", "ETCD_DATA_DIR=" + data_dir().string(),
         "ETCD_LISTEN_CLIENT_URLS=" + url(), "ETCD_ADVERTISE_CLIENT_URLS=" + url(),
         "ETCD_INITIAL_CLUSTER=", "ETCD_HEARTBEAT_INTERVAL=100"},
        {});
  EXPECT_TRUE(says("name=web-3"));
  EXPECT_TRUE(std::filesystem::exists(data_dir()));
}

TEST_F(EtcdSettings, ACommandLineForContainers) {
  const std::string any = "http://0.0.0.0:";
  const std::string peers = any + std::to_string(peer_port_);
  serve({}, {"--name",
             "s1",
             "--data-dir",
             data_dir().string(),
             "--listen-client-urls",
             any + std::to_string(port_),
             "--advertise-client-urls",
             any + std::to_string(port_),
             "--listen-peer-urls",
             peers,
             "--initial-advertise-peer-urls",
             peers,
             "--initial-cluster",
             "s1=" + peers,
             "--initial-cluster-token",
             "tkn",
             "--initial-cluster-state",
             "new",
             "--log-level",
             "info",
             "--trust-network",
             "--logger",
             "zap",
             "--log-outputs",
             "stderr"});
}

TEST_F(EtcdSettings, VariablesOfAnImageWithItsOwnBesides) {
  serve({"ALLOW_NONE_AUTHENTICATION=yes", "ETCD_ON_K8S=yes", "ETCD_START_FROM_SNAPSHOT=no",
         "ETCD_SNAPSHOTS_DIR=/snapshots", "ETCDCTL_API=3", "ETCD_PORT=tcp://10.0.0.1:2379",
         "ETCD_NAME=etcd-0", "ETCD_DATA_DIR=" + data_dir().string(), "ETCD_LOG_LEVEL=info",
         "ETCD_AUTH_TOKEN=simple", "ETCD_LISTEN_CLIENT_URLS=" + url(),
         "ETCD_ADVERTISE_CLIENT_URLS=" + url(), "ETCD_LISTEN_PEER_URLS=" + peer_url(),
         "ETCD_INITIAL_ADVERTISE_PEER_URLS=" + peer_url(),
         "ETCD_INITIAL_CLUSTER=etcd-0=" + peer_url(), "ETCD_INITIAL_CLUSTER_STATE=new",
         "ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-k8s", "ETCD_AUTO_COMPACTION_RETENTION=1"},
        {});
  EXPECT_TRUE(says("ETCD_ON_K8S is no flag"));
}

TEST_F(EtcdSettings, AConfigurationFileWithTls) {
  const std::string file = dir_.path() / "etcd.conf.yml";
  std::ofstream(file) << "name: 'infra0'\n"
                         "data-dir: "
                      << data_dir().string()
                      << "\n"
                         "wal-dir:\n"
                         "snapshot-count: 10000\n"
                         "quota-backend-bytes: 0\n"
                         "listen-peer-urls: "
                      << peer_url("https")
                      << "\n"
                         "listen-client-urls: "
                      << url("https")
                      << "\n"
                         "max-wals: 5\n"
                         "cors:\n"
                         "initial-advertise-peer-urls: "
                      << peer_url("https")
                      << "\n"
                         "advertise-client-urls: "
                      << url("https")
                      << "\n"
                         "discovery:\n"
                         "discovery-fallback: 'proxy'\n"
                         "initial-cluster:\n"
                         "initial-cluster-token: 'etcd-cluster'\n"
                         "enable-pprof: true\n"
                         "proxy: 'off'\n"
                         "client-transport-security:\n"
                         "  cert-file: "
                      << certificate()
                      << "\n"
                         "  key-file: "
                      << key()
                      << "\n"
                         "  client-cert-auth: true\n"
                         "  trusted-ca-file: "
                      << certificate()
                      << "\n"
                         "  auto-tls: false\n"
                         "peer-transport-security:\n"
                         "  cert-file: "
                      << certificate()
                      << "\n"
                         "  key-file: "
                      << key()
                      << "\n"
                         "log-outputs: [stderr]\n"
                         "force-new-cluster: false\n"
                         "watch-progress-notify-interval: 600000000000\n"
                         "cipher-suites: [\n"
                         "  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384\n"
                         "]\n"
                         "tls-min-version: 'TLS1.2'\n";
  serve({"ETCD_NAME=other"}, {"--config-file", file, "--data-dir=/nonexistent"}, tls());
  EXPECT_TRUE(says("name=infra0"));
  EXPECT_TRUE(says("ignored: --data-dir, ETCD_NAME"));
}

TEST_F(EtcdSettings, EveryFlagThatEtcdHelpsWithIsKnown) {
  std::set<std::string> flags;
  for (const std::string name : {"etcd", "etcd-3.7"}) {
    const std::string program = CONCLAVE_PEERS_DIR "/" + name;
    if (name != "etcd" && !std::filesystem::exists(program))
      continue;  // this etcd is not on every
                 // machine
    std::istringstream help(run({program, "--help"}));
    for (std::string line; std::getline(help, line);) {
      // Only words at the beginning of a line are flags of etcd; elsewhere the text also mentions
      // flags of other programs.
      const std::size_t begin = line.find_first_not_of(' ');
      if (begin == std::string::npos || !line.substr(begin).starts_with("--")) continue;
      const std::string flag = line.substr(begin);
      flags.insert(flag.substr(0, flag.find_first_not_of("-abcdefghijklmnopqrstuvwxyz0123456789")));
    }
  }
  ASSERT_GT(flags.size(), 70U);
  for (const std::string& flag : flags) {
    int status = 1;
    const std::string said =
        run({CONCLAVE_BIN_DIR "/conclaved", flag + "=x", "--version"}, &status);
    EXPECT_EQ(status, 0) << said;
  }
}

TEST_F(EtcdSettings, AServiceOfTypeNotifyIsToldWhenItServesAndWhenItEnds) {
  const std::string name = "@conclave-test/" + std::to_string(getpid());
  const NotifySocket socket(name);
  serve({"NOTIFY_SOCKET=" + name},
        {"--data-dir=" + data_dir().string(), "--listen-client-urls=" + url()});
  EXPECT_EQ(socket.take(), "READY=1\nSTATUS=serving clients on " + url());
  EXPECT_EQ(stop_server(), 0);
  EXPECT_EQ(socket.take(), "STOPPING=1");
}

// If there are data, the `initial-` flags may have any value that names no further member.
TEST_F(EtcdSettings, ARestartNeedsNoneOfTheInitialFlags) {
  const std::vector<std::string> always = {"--data-dir=" + data_dir().string(),
                                           "--listen-client-urls=" + url()};
  serve({}, always);
  for (const std::vector<std::string>& initial :
       {std::vector<std::string>{"--initial-cluster-state=existing"},
        {"--initial-cluster-state=existing", "--initial-cluster=x=http://10.9.9.9:1"},
        {"--initial-cluster=nonsense"}}) {
    kill_server();
    std::vector<std::string> arguments = always;
    arguments.insert(arguments.end(), initial.begin(), initial.end());
    ASSERT_NO_FATAL_FAILURE(serve({}, arguments));
    EXPECT_EQ(connect().get("key")->kvs.at(0).value, "value");
  }
}

}  // namespace
}  // namespace conclave::test
