#include "conclave/conclaved/given_flags.h"

#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>

#include "conclave/conclaved/flag_list.h"
#include "conclave/conclaved/flag_reader.h"

#include "tests/support/fresh_directory.h"

namespace conclave::server {
namespace {

GivenFlags gather(const std::vector<std::string>& arguments, const Environment& environment = {}) {
  const auto given = gather_flags(arguments, environment);
  EXPECT_TRUE(given) << given.error().message;
  return given ? *given : GivenFlags{};
}

std::string text(const GivenFlags& given, const std::string& name) {
  const auto found = given.values.find(name);
  return found == given.values.end() ? "not given" : found->second.text;
}

template <class... Words>
constexpr bool kCanGet = requires(FlagReader& values, Words... words) {
  values.get(words...);
};

// A read by a string does not compile, nor does a read of another kind than the flag has.
static_assert(kCanGet<TextFlag> && !kCanGet<const char*> && !kCanGet<std::string> &&
              !kCanGet<Flag>);
static_assert(kCanGet<NumberFlag, int, int> && !kCanGet<TextFlag, int, int> &&
              !kCanGet<NumberFlag>);

TEST(GivenFlags, TheLastOfEqualFlagsCounts) {
  EXPECT_EQ(text(gather({"--name=a", "--max-txn-ops=1", "--name", "b"}), "name"), "b");
  EXPECT_EQ(text(gather({"--corrupt-check-time=1h", "--experimental-corrupt-check-time=2h"}),
                 "corrupt-check-time"),
            "2h");
  EXPECT_EQ(text(gather({"--name=a", "--name="}), "name"), "not given");
}

TEST(GivenFlags, NoneKeepsAWindowsLineEnd) {
  for (const FlagGroup& group : flag_groups()) {
    for (const Flag& flag : group.flags) {
      const std::string name = flag.name;
      if (name == "config-file") continue;
      EXPECT_EQ(text(gather({"--" + name + "=x\r", "\r"}), name), "x") << name;
      EXPECT_EQ(text(gather({}, {{"CONCLAVE_" + name, "x\r"}}), name), "x") << name;
      EXPECT_EQ(text(gather({}, {{"CONCLAVE_" + name, "\r"}}), name), "not given") << name;
    }
  }
  EXPECT_EQ(text(gather({"--force-new-cluster\r"}), "force-new-cluster"), "true");
  EXPECT_EQ(text(gather({"--cors= a,\r\nb\r\nc\r\n"}), "cors"), "a,b,c");
  EXPECT_EQ(text(gather({"--data-dir=a \r"}), "data-dir"), "a ");
  EXPECT_TRUE(gather({"--discovery=\r"}, {{"ETCD_CONFIG_FILE", "\r"}}).notices.empty());

  const test::FreshDirectory directory;
  std::ofstream(directory.path() + "/file") << "name: a\r\n";
  EXPECT_EQ(text(gather({}, {{"ETCD_CONFIG_FILE", directory.path() + "/file\r"}}), "name"), "a");
}

TEST(GivenFlags, AreWrittenAsGosAre) {
  const GivenFlags given =
      gather({"-name", "a", "-data-dir=/d", "--client-cert-auth", "--peer-client-cert-auth=false"});
  EXPECT_EQ(text(given, "name"), "a");
  EXPECT_EQ(text(given, "data-dir"), "/d");
  EXPECT_EQ(text(given, "client-cert-auth"), "true");
  EXPECT_EQ(text(given, "peer-client-cert-auth"), "false");
}

TEST(GivenFlags, TheFlagWinsOverOurVariableAndThatOverEtcds) {
  const Environment environment = {{"ETCD_NAME", "etcds"},         {"CONCLAVE_NAME", "ours"},
                                   {"ETCD_DATA_DIR", "/etcds"},    {"CONCLAVE_MAX_TXN_OPS", "1"},
                                   {"ETCD_INITIAL_CLUSTER", ""},   {"CONCLAVE_DATA_DIR", ""},
                                   {"ETCD_ELECTION_TIMEOUT", "1"}, {"ETCDCTL_API", "3"}};
  const GivenFlags given = gather({"--election-timeout=2"}, environment);
  EXPECT_EQ(text(given, "name"), "ours");
  EXPECT_EQ(text(given, "data-dir"), "/etcds") << "an empty variable is none";
  EXPECT_EQ(text(given, "max-txn-ops"), "1");
  EXPECT_EQ(text(given, "election-timeout"), "2");
  EXPECT_EQ(given.values.at("name").origin, "CONCLAVE_NAME");
  EXPECT_EQ(given.notices,
            (std::vector<std::string>{
                "--election-timeout overrides ETCD_ELECTION_TIMEOUT, which has another value",
                "CONCLAVE_NAME overrides ETCD_NAME, which has another value"}));
}

TEST(GivenFlags, EachSettingThatLosesIsNamedWithoutItsValue) {
  const Environment environment = {{"ETCD_INITIAL_CLUSTER_TOKEN", "secret-1"},
                                   {"CONCLAVE_INITIAL_CLUSTER_TOKEN", "secret-2"}};
  EXPECT_EQ(
      gather({"--initial-cluster-token=secret-3"}, environment).notices,
      (std::vector<std::string>{
          "--initial-cluster-token overrides ETCD_INITIAL_CLUSTER_TOKEN, which has another value",
          "--initial-cluster-token overrides CONCLAVE_INITIAL_CLUSTER_TOKEN, which has another "
          "value"}));
  EXPECT_EQ(gather({"--name=a", "--name=b", "--name="}).notices,
            std::vector<std::string>{"--name is given with different values; the last one counts"});
  EXPECT_TRUE(gather({"--pre-vote", "--name=a"}, {{"ETCD_PRE_VOTE", "1"}, {"ETCD_NAME", "a\r"}})
                  .notices.empty())
      << "settings that agree";
}

TEST(GivenFlags, ADefaultRanksBelowEverySetting) {
  const auto name_with = [](const std::vector<std::string>& arguments, Environment environment) {
    environment["CONCLAVE_DEFAULT_NAME"] = "image";
    const GivenFlags given = gather(arguments, environment);
    EXPECT_TRUE(given.notices.empty()) << given.notices[0];
    return text(given, "name");
  };
  EXPECT_EQ(name_with({}, {}), "image");
  EXPECT_EQ(name_with({}, {{"ETCD_NAME", "a"}}), "a");
  EXPECT_EQ(name_with({}, {{"CONCLAVE_NAME", "a"}}), "a");
  EXPECT_EQ(name_with({"--name=a"}, {}), "a");
  EXPECT_EQ(name_with({}, {{"ETCD_NAME", ""}}), "image");
  EXPECT_EQ(name_with({}, {{"CONCLAVE_NAME", ""}}), "not given");
}

TEST(GivenFlags, DataInTheDefaultDirectoryAreNotLeftForEtcdsVariable) {
  const test::FreshDirectory directory;
  const std::string image = directory.path() + "/image";
  const std::string volume = directory.path() + "/volume";
  Environment environment = {{"CONCLAVE_DEFAULT_DATA_DIR", image}, {"ETCD_DATA_DIR", volume}};
  std::filesystem::create_directories(image + "/lost+found");
  EXPECT_EQ(text(gather({}, environment), "data-dir"), volume);

  std::ofstream(image + "/member") << "x";
  const GivenFlags kept = gather({}, environment);
  EXPECT_EQ(text(kept, "data-dir"), image);
  EXPECT_EQ(kept.notices,
            std::vector<std::string>{
                "CONCLAVE_DEFAULT_DATA_DIR overrides ETCD_DATA_DIR, because there are data in " +
                image + "; to use " + volume + ", stop the server and move the data there"});
  std::filesystem::create_directories(volume + "/member");
  EXPECT_EQ(text(gather({}, environment), "data-dir"), image) << "the volume has etcd's old data";
  EXPECT_EQ(text(gather({"--data-dir", volume}, environment), "data-dir"), volume);

  environment["ETCD_DATA_DIR"] = image + "/";
  EXPECT_TRUE(gather({}, environment).notices.empty()) << "both name the same directory";
  environment["ETCD_DATA_DIR"] = volume;
  for (const std::string& own : {volume, std::string()}) {
    environment["CONCLAVE_DATA_DIR"] = own;
    EXPECT_EQ(text(gather({}, environment), "data-dir"), volume);
  }
}

TEST(GivenFlags, EtcdFlagsWithoutEffectAreAcceptedAndLogged) {
  const GivenFlags given = gather({"--snapshot-count=5000", "--snapshot-count=6000",
                                   "--enable-pprof=false", "--logger", "zap", "--retry-interval=5"},
                                  {{"ETCD_ENABLE_V2", "true"}});
  EXPECT_TRUE(given.values.empty());
  ASSERT_EQ(given.notices.size(), 4U) << "one each, and none for what is off";
  EXPECT_EQ(given.notices[0].find("ETCD_ENABLE_V2 changes nothing here: "), 0U);
  EXPECT_EQ(given.notices[1].find("--logger changes nothing here: "), 0U);
  EXPECT_EQ(given.notices[3].find("--snapshot-count changes nothing here: "), 0U);
}

TEST(GivenFlags, UnsupportedSecurityFlagsAreNotIgnored) {
  EXPECT_FALSE(gather_flags({"--discovery-srv=example.org"}, {}));
  EXPECT_TRUE(gather_flags({"--discovery-srv="}, {}));
}

TEST(GivenFlags, AVariableWithoutAFlagIsLogged) {
  const GivenFlags given =
      gather({}, {{"ETCD_PORT", "tcp://10.0.0.1:2379"}, {"CONCLAVE_ENDPOINTS", "the command's"}});
  EXPECT_EQ(given.notices,
            std::vector<std::string>{"ignored: ETCD_PORT is no flag of conclaved or etcd"});
}

TEST(GivenFlags, AMisspeltVariableIsRefused) {
  for (const char* name : {"CONCLAVE_DATADIR", "CONCLAVE_CLIENT_CERT_AUHT", "ETCD_DATADIR",
                           "ETCD_TRUST_CA_FILE", "CONCLAVE_TRUSTED_NETWORK"}) {
    EXPECT_FALSE(gather_flags({}, {{name, "true"}})) << name;
  }
  for (const char* name :
       {"CONCLAVE_PORT", "CONCLAVE_SERVICE_HOST", "CONCLAVE_CERT", "CONCLAVE_CACERT",
        "ETCD_DISCOVERY_PORT", "ETCD_CONF_FILE", "ETCD_LOG_OUTPUT", "ETCD_INITIAL_CLUSTER_SIZE"}) {
    EXPECT_TRUE(gather_flags({}, {{name, "true"}})) << name;
  }
}

class ConfigFile : public ::testing::Test {
 protected:
  std::string write(const std::string& content) const {
    const std::string path = directory_.path() + "/etcd.yml";
    std::ofstream(path) << content;
    return path;
  }
  std::string refusal(const std::string& content) const {
    const std::string path = write(content);
    const auto given = gather_flags({"--config-file", path}, {});
    if (given) return "accepted";
    EXPECT_EQ(given.error().message.find(path), 0U) << given.error().message;
    return given.error().message.substr(path.size());
  }

  test::FreshDirectory directory_;
};

TEST_F(ConfigFile, HasEtcdsKeys) {
  const std::string path = write(R"(# as etcd's sample
name: 'a'
data-dir: /var/lib/etcd
wal-dir:
heartbeat-interval: 50
listen-client-urls: https://10.0.0.1:2379,https://127.0.0.1:2379
log-outputs: [stderr, /var/log/etcd.log]
watch-progress-notify-interval: 600000000000
corrupt-check-time: 4h
auto-compaction-retention: "1"
strict-reconfig-check: false
client-transport-security:
  cert-file: server.crt
  key-file: server.key
  client-cert-auth: true
  trusted-ca-file: ca.crt
  auto-tls: false
peer-transport-security:
  cert-file: peer.crt
  client-cert-auth: true
  allowed-cn:
)");
  const GivenFlags given = gather({"--config-file=" + path});
  EXPECT_EQ(text(given, "name"), "a");
  EXPECT_EQ(text(given, "wal-dir"), "not given");
  EXPECT_EQ(text(given, "heartbeat-interval"), "50");
  EXPECT_EQ(text(given, "listen-client-urls"), "https://10.0.0.1:2379,https://127.0.0.1:2379");
  EXPECT_EQ(text(given, "log-outputs"), "stderr,/var/log/etcd.log");
  EXPECT_EQ(text(given, "watch-progress-notify-interval"), "600000000000ns");
  EXPECT_EQ(text(given, "corrupt-check-time"), "4h");
  EXPECT_EQ(text(given, "auto-compaction-retention"), "1");
  EXPECT_EQ(text(given, "strict-reconfig-check"), "false");
  EXPECT_EQ(text(given, "cert-file"), "server.crt");
  EXPECT_EQ(text(given, "trusted-ca-file"), "ca.crt");
  EXPECT_EQ(text(given, "client-cert-auth"), "true");
  EXPECT_EQ(text(given, "peer-cert-file"), "peer.crt");
  EXPECT_EQ(text(given, "peer-client-cert-auth"), "true");
  EXPECT_TRUE(given.notices.empty()) << given.notices[0];
}

TEST_F(ConfigFile, IsReadHoweverItWasSaved) {
  using namespace std::string_literals;
  for (const std::string& saved :
       {"# etcd\rname: \u00e4\r"s, "\uFEFFname: \u00e4\r\n"s, "---\nName: \u00e4\n...\n"s,
        "{\"name\": \"\u00e4\"}"s, "\xff\xfe#\0\r\0n\0a\0m\0e\0:\0 \0\xe4\0"s,
        "x-all: &all {name: \u00e4}\nx-b: &b {name: b}\n<<: [*all, *b]\n"s}) {
    EXPECT_EQ(text(gather({"--config-file", write(saved)}), "name"), "\u00e4") << saved;
  }
}

TEST_F(ConfigFile, HasTheValuesOfEtcdsYaml) {
  const auto value = [this](const std::string& key, const std::string& written) {
    return text(gather({"--config-file", write(key + ": " + written + "\n")}), key);
  };
  EXPECT_EQ(value("pre-vote", "Yes"), "true");
  EXPECT_EQ(value("pre-vote", "off"), "false");
  EXPECT_EQ(value("proxy", "off"), "off");
  EXPECT_EQ(value("name", "010"), "010");
  EXPECT_EQ(value("log-level", "INFO"), "info");
  for (const char* number : {"8_000", "8e3", "8000.0", "+8000", "0x1F40", "017500"}) {
    EXPECT_EQ(value("max-txn-ops", number), "8000") << number;
  }
  EXPECT_EQ(value("max-txn-ops", "1.5"), "1.5") << "to be refused";
  EXPECT_EQ(value("grpc-keepalive-timeout", "2e10"), "20000000000ns");
  EXPECT_EQ(value("quota-backend-bytes", "-1"), std::to_string(std::int64_t{1} << 46));
  EXPECT_EQ(value("self-signed-cert-validity", "0"), "not given");
}

TEST_F(ConfigFile, AKeyThatEtcdIgnoresIsLogged) {
  const std::string path = write("name: a\nlog-output: default\ndiscovery-config: {client: {}}\n");
  EXPECT_EQ(gather({"--config-file", path}).notices,
            std::vector<std::string>{"ignored: " + path +
                                     ": log-output is no flag of conclaved or etcd"});
  EXPECT_NE(refusal("name: a\n\u00a0\u00a0data-dir: d\n"), "accepted");
  EXPECT_EQ(refusal("etcd:\n  name: a\n").find(": etcd is no flag"), 0U);
  EXPECT_EQ(refusal("discovery-config: {client: {endpoints: [a]}}\n").find(": discovery-endp"), 0U);
  EXPECT_EQ(refusal("&a\n<<: *a\n"), ":1: is nested too deeply, over 16 levels");
  EXPECT_EQ(gather_flags({"--config-file", directory_.path()}, {}).error().code, Errc::io);
}

TEST_F(ConfigFile, CountsAlone) {
  const std::string path = write("name: a\n");
  const GivenFlags given = gather({"--data-dir=/d", "--name=b"},
                                  {{"ETCD_CONFIG_FILE", path}, {"ETCD_MAX_TXN_OPS", "1"}});
  EXPECT_EQ(given.values.size(), 1U);
  EXPECT_EQ(text(given, "name"), "a");
  EXPECT_EQ(given.notices,
            std::vector<std::string>{"only what is set in " + path +
                                     " counts, as with etcd; ignored: --data-dir, --name, "
                                     "ETCD_MAX_TXN_OPS"});
}

TEST_F(ConfigFile, TurnsNoGuardOffInSilence) {
  const auto is_accepted = [this](const std::string& content, const char* value) {
    return gather_flags({"--config-file", write(content)}, {{"ETCD_CLIENT_CERT_AUTH", value}})
        .has_value();
  };
  EXPECT_FALSE(is_accepted("name: a\n", "true"));
  EXPECT_FALSE(is_accepted("client-transport-security: {client-cert-auth: no}\n", "true"));
  EXPECT_TRUE(is_accepted("client-transport-security: {client-cert-auth: yes}\n", "true"));
  EXPECT_TRUE(is_accepted("name: a\n", "false"));
  EXPECT_FALSE(gather_flags({"--config-file", write("name: a\n"), "--trusted-ca-file=ca"}, {}));
}

TEST_F(ConfigFile, CanTrustTheNetwork) {
  EXPECT_EQ(text(gather({"--config-file", write("trust-network: yes\n")}), "trust-network"),
            "true");
}

TEST_F(ConfigFile, GetsNoDefaultOfAnImage) {
  const GivenFlags given = gather({"--config-file", write("name: a\n")},
                                  {{"CONCLAVE_DEFAULT_LISTEN_CLIENT_URLS", "http://0.0.0.0:2379"}});
  EXPECT_EQ(text(given, "listen-client-urls"), "not given");
  EXPECT_TRUE(given.notices.empty());
}

TEST_F(ConfigFile, ThatLosesToAnotherIsNamed) {
  EXPECT_EQ(gather({"--config-file", write("name: a\n")}, {{"ETCD_CONFIG_FILE", "/other"}}).notices,
            std::vector<std::string>{
                "--config-file overrides ETCD_CONFIG_FILE, which has another value"});
}

TEST_F(ConfigFile, WithAnInvisibleCharacterNamesIt) {
  const std::string space = "\xc2\xa0";
  const std::string name = "a no-break space (U+00A0)";
  for (const std::string& line : {"data-dir:" + space + "d\nlog-level: info", space + "data-dir: d",
                                  "max-txn-ops: [1" + space}) {
    EXPECT_NE(refusal("name: a\n" + line + "\n").find(name), std::string::npos) << line;
  }
  EXPECT_EQ(refusal("name: a # " + space + "\ndata-dir: {x: y}\n").find(name), std::string::npos);
}

TEST_F(ConfigFile, IsRefusedWithItsPlace) {
  EXPECT_EQ(refusal("name: a\ndata-dri: /d\n"),
            ": data-dri is no flag of conclaved or etcd; did you mean data-dir?");
  EXPECT_EQ(refusal("name: a\ndata-dir: {x: y}\n"), ":2: data-dir takes one value or a list");
  EXPECT_EQ(refusal("client-transport-security: yes\n"), ":1: is no list of KEY: VALUE");
  EXPECT_EQ(refusal("- a\n"), ":1: is no list of KEY: VALUE");
  EXPECT_EQ(refusal("name: [a\n").find(":2: "), 0U);
  EXPECT_EQ(refusal("discovery-srv: a.org\n").find(": discovery-srv=a.org"), 0U);
  EXPECT_EQ(gather_flags({"--config-file=/nonexistent"}, {}).error().code, Errc::io);
}

}  // namespace
}  // namespace conclave::server
