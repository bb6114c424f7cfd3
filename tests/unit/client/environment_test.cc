#include "conclave/client/environment.h"

#include <chrono>
#include <cstddef>
#include <fstream>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/fresh_directory.h"

namespace conclave {
namespace {

class OptionsFromEnvironmentTest : public testing::Test {
 protected:
  using Values = std::map<std::string, std::string>;
  using Endpoints = std::vector<std::string>;

  OptionsFromEnvironmentTest() { std::ofstream(pem_) << "text"; }

  void save(const std::string& bytes) const { std::ofstream(file_) << bytes; }
  Result<ClientOptions> read(Values values = {}) const {
    values.emplace("CONCLAVE_SETTINGS_FILE", file_);
    return client_options_from_environment([&](const std::string& name) {
      return values.contains(name) ? std::optional(values.at(name)) : std::nullopt;
    });
  }
  std::string complaint(Values values = {}) const {
    const Result<ClientOptions> options = read(std::move(values));
    return options ? "accepted" : options.error().message;
  }

  test::FreshDirectory directory_;
  const std::string file_ = directory_.path() + "/connection.conf";
  const std::string pem_ = directory_.path() + "/a file.pem";
};

TEST_F(OptionsFromEnvironmentTest, WithoutSettingsTheDefaultsApply) {
  save("CONCLAVE_ENDPOINTS=a:1\n");
  for (const char* no_file : {"", "/dev/null"}) {
    EXPECT_EQ(read({{"CONCLAVE_SETTINGS_FILE", no_file}}).value().endpoints,
              ClientOptions().endpoints);
  }
}

TEST_F(OptionsFromEnvironmentTest, ANamedFileMustExistUnlessNothingCanComeFromIt) {
  for (const std::string& path : {file_, pem_ + "/below", std::string(directory_.path())}) {
    EXPECT_THAT(complaint({{"CONCLAVE_SETTINGS_FILE", path}}),
                testing::StartsWith("CONCLAVE_SETTINGS_FILE: cannot read " + path + ": "));
  }
  EXPECT_THAT(complaint({{"CONCLAVE_ENDPOINTS", "a:1"}}), testing::HasSubstr("cannot read"));
  EXPECT_EQ(complaint({{"CONCLAVE_ENDPOINTS", "a:1"}, {"CONCLAVE_NAMESPACE", ""}}), "accepted");
}

TEST_F(OptionsFromEnvironmentTest, EndpointsDemandANamespaceIfTheFileHasOne) {
  save("CONCLAVE_ENDPOINTS=a:1\nCONCLAVE_NAMESPACE=/prod/\n");
  EXPECT_THAT(complaint({{"CONCLAVE_ENDPOINTS", "a:1"}}),
              testing::StartsWith("CONCLAVE_NAMESPACE (" + file_ + ":2) is /prod/, but"));
  for (const char* given : {"", "/test/"}) {
    const Values values{{"CONCLAVE_ENDPOINTS", "a:1"}, {"CONCLAVE_NAMESPACE", given}};
    EXPECT_EQ(read(values).value().key_namespace, given);
  }
  EXPECT_EQ(read({{"CONCLAVE_NAMESPACE", ""}}).value().key_namespace, "/prod/");
  EXPECT_EQ(read({{"CONCLAVE_NO_NAMESPACE", file_}}).value().key_namespace, "");
  EXPECT_EQ(read({{"CONCLAVE_NO_NAMESPACE", "/other.conf"}}).value().key_namespace, "/prod/");
}

TEST_F(OptionsFromEnvironmentTest, ASlipDoesNotChooseAnotherNamespaceOrCluster) {
  for (const std::string line :
       {"namespace=/a/", "CONCLAVE_NAMESPACE==/a/", "CONCLAVE_NAMESPACE=\"/a/\","}) {
    save("CONCLAVE_ENDPOINTS=a:1\n" + line);
    EXPECT_THAT(complaint({}), testing::StartsWith(file_ + ":2 ")) << line;
  }
  EXPECT_THAT(complaint({{"CONCLAVE_SETTINGS_FILE", ""}, {"ETCDCTL_ENDPOINTS", "127.0.0.1:23791"}}),
              testing::StartsWith("ETCDCTL_ENDPOINTS is set"));
}

TEST_F(OptionsFromEnvironmentTest, ALineThatIsNotUnderstoodIsRefusedWithItsNumber) {
  for (const std::string line : {"CONCLAVE_NAMESPACE: /a/",
                                 "CONCLAVE_NAMESPACE /a/",
                                 "export CONCLAVE_NAMESPACE a",
                                 "CONCLAVE_NAMESPCE=/a/",
                                 "CONCLAV_NAMESPACE=/a/",
                                 "conclave_namespace=/a/",
                                 "NAMESPACE=/a/",
                                 "CONCLAVE-NAMESPACE=/a/",
                                 "CONCLAVE_TTL=5",
                                 "--namespace /a/",
                                 "[prod]",
                                 ". ./other",
                                 "unset CONCLAVE_ENDPOINTS",
                                 "if true; then",
                                 "set CONCLAVE_NAMESPACE=/a/",
                                 "/a/",
                                 "CONCLAVE_NAMESPACE=/$STAGE/",
                                 "CONCLAVE_NAMESPACE=/${STAGE%x}/",
                                 "CONCLAVE_NAMESPACE=$A",
                                 "CONCLAVE_NAMESPACE=/$(id)/",
                                 "CONCLAVE_NAMESPACE=/`id`/",
                                 "CONCLAVE_NAMESPACE=\"/a/",
                                 "CONCLAVE_NAMESPACE=${STAGE:-$A}",
                                 "B=1;CONCLAVE_NAMESPACE=/a/",
                                 "B=1; secret",
                                 "B=1\\\nCONCLAVE_NAMESPACE=/a/",
                                 "CONCLAVE_PASSWORD secret",
                                 "CONCLAVE_PASWORD=secret",
                                 "\u00a0CONCLAVE_NAMESPACE=/a/"}) {
    save("CONCLAVE_ENDPOINTS=a:1\nA=/$STAGE/\n" + line + "\n# the end\n");
    for (const Values& values : {Values{}, Values{{"CONCLAVE_ENDPOINTS", "a:1"}}}) {
      EXPECT_THAT(complaint(values), testing::AllOf(testing::StartsWith(file_ + ":3 "),
                                                    testing::Not(testing::HasSubstr("secret"))))
          << line;
    }
  }
}

TEST_F(OptionsFromEnvironmentTest, OtherVariablesInTheFileAreLegal) {
  save(
      "CONCLAVE_HOST=a\nKEYS=$UNSET\nCONSOLE_OPTIONS=\"--listen h:1\"\nDNS_OPTIONS=\n"
      "CONCLAVE_ENDPOINTS=$CONCLAVE_HOST:1\nCONCLAVE_CACERT=$KEYS/ca.pem\n");
  EXPECT_EQ(read({{"CONCLAVE_CACERT", pem_}}).value().endpoints, Endpoints{"a:1"});
  EXPECT_EQ(complaint({{"CONCLAVE_ENDPOINTS", "b:2"}}), "accepted");
  EXPECT_THAT(complaint(), testing::StartsWith(file_ + ":6 uses an unset variable"));
}

TEST_F(OptionsFromEnvironmentTest, NoMistypedLetterDropsTheNamespaceInSilence) {
  const std::string name = "CONCLAVE_NAMESPACE=";
  const std::string letters = "AEx_-: \t\n\"'$`\\;";
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): repeatable cases
  for (int round = 0; round < 1000; ++round) {
    std::string line = name + "/a/";
    const std::size_t at = random() % name.size();
    const std::size_t removed = random() % 2;
    const std::size_t added = random() % 2;
    line.replace(at, removed, added, letters[random() % letters.size()]);
    save("CONCLAVE_ENDPOINTS=a:1\n" + line);
    const Result<ClientOptions> options = read();
    EXPECT_TRUE(!options || !options->key_namespace.empty()) << line;
  }
}

TEST_F(OptionsFromEnvironmentTest, AClusterThatOnlyEtcdctlsVariableNamesIsRefused) {
  save("CONCLAVE_ENDPOINTS=a:1\n");
  for (const std::string name :
       {"ETCDCTL_ENDPOINTS", "ETCDCTL_DISCOVERY_SRV", "CONCLAVE_ENDPOINT"}) {
    EXPECT_THAT(complaint({{name, "b:2"}, {"CONCLAVE_SETTINGS_FILE", ""}}),
                testing::StartsWith(name + " is set, but"));
    EXPECT_EQ(complaint({{name, "b:2"}}), "accepted");
    for (const char* same : {"http://127.0.0.1:2379/", "b:2,localhost:2379"}) {
      EXPECT_EQ(complaint({{name, same}, {"CONCLAVE_SETTINGS_FILE", ""}}), "accepted");
    }
  }
}

TEST_F(OptionsFromEnvironmentTest, ABareNamespaceNeedsItsOption) {
  save("CONCLAVE_ENDPOINTS=127.0.0.1:1\nCONCLAVE_NAMESPACE=/app\n");
  const Result<Client> refused = Client::connect(read().value());
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("bare_namespace"));
  EXPECT_TRUE(Client::connect(read({{"CONCLAVE_BARE_NAMESPACE", "1"}}).value()));
  EXPECT_FALSE(read({{"CONCLAVE_BARE_NAMESPACE", "false"}}).value().bare_namespace);
  EXPECT_THAT(complaint({{"CONCLAVE_BARE_NAMESPACE", "yes"}}), testing::HasSubstr("true or false"));
}

TEST_F(OptionsFromEnvironmentTest, TheNamespaceAndTheSyncIntervalComeFromEitherPlace) {
  save("CONCLAVE_ENDPOINTS=a:1\nCONCLAVE_NAMESPACE=/team-a/\r\nCONCLAVE_AUTO_SYNC_INTERVAL=1m\n");
  EXPECT_EQ(read().value().key_namespace, "/team-a/");
  EXPECT_EQ(read().value().auto_sync_interval, std::chrono::minutes(1));
  const ClientOptions own =
      read({{"CONCLAVE_NAMESPACE", " b \r"}, {"CONCLAVE_AUTO_SYNC_INTERVAL", "0"}}).value();
  EXPECT_EQ(own.key_namespace, " b ");
  EXPECT_EQ(own.auto_sync_interval.count(), 0);
  EXPECT_THAT(complaint({{"CONCLAVE_AUTO_SYNC_INTERVAL", "often"}}),
              testing::StartsWith("CONCLAVE_AUTO_SYNC_INTERVAL "));
}

TEST_F(OptionsFromEnvironmentTest, VariablesLoseTheirPadding) {
  save("");
  const Values values{{"CONCLAVE_ENDPOINTS", " a:1, https://b:2\nc:3,\r"},
                      {"CONCLAVE_DIAL_TIMEOUT", "1m 30s\r"},
                      {"CONCLAVE_COMMAND_TIMEOUT", "7"},
                      {"CONCLAVE_CACERT", pem_ + "\r"},
                      {"CONCLAVE_CERT", "\r"}};
  const ClientOptions options = read(values).value();
  EXPECT_EQ(options.endpoints, (Endpoints{"a:1", "https://b:2", "c:3"}));
  EXPECT_EQ(options.dial_timeout, std::chrono::seconds(90));
  EXPECT_EQ(options.request_timeout, std::chrono::seconds(7));
  EXPECT_EQ(options.tls.ca_file, pem_);
  EXPECT_EQ(options.tls.cert_file, "");
}

TEST_F(OptionsFromEnvironmentTest, TheFileIsReadHoweverItWasSaved) {
  const std::vector<std::string> lines{"CONCLAVE_KEY='" + pem_ + "'",
                                       "# CONCLAVE_USER=nobody",
                                       "",
                                       "CONCLAVE_ENDPOINTS=old:1",
                                       "  CONCLAVE_CERT = " + pem_,
                                       "export CONCLAVE_ENDPOINTS=\"a:1,b:2\" "};
  for (const char* line_end : {"\n", "\r\n", "\r"}) {
    std::string text;
    for (const std::string& line : lines) text += (text.empty() ? "" : line_end) + line;
    std::string utf16 = "\xff\xfe";
    for (const char letter : text) utf16 += {letter, '\0'};
    for (const std::string& bytes : {text, text + line_end, "\xef\xbb\xbf" + text, utf16}) {
      save(bytes);
      const ClientOptions options = read().value();
      EXPECT_EQ(options.endpoints, (Endpoints{"a:1", "b:2"}));
      EXPECT_EQ(options.tls.key_file, pem_);
      EXPECT_EQ(options.tls.cert_file, pem_);
      EXPECT_EQ(options.user, "");
    }
  }
}

TEST_F(OptionsFromEnvironmentTest, TheFileIsReadAsShellVariables) {
  for (const char* text :
       {"CONCLAVE_ENDPOINTS=a:1,b:2 # it's ours", "CONCLAVE_ENDPOINTS=\"a:1,b:2\"\t# \"ours\"",
        "#!/bin/sh\nset -a\nexport\tCONCLAVE_ENDPOINTS=a:1, b:2;",
        "declare -x CONCLAVE_ENDPOINTS='a:1',\"b:2\"",
        "CONCLAVE_ENDPOINTS=a:1,b:2; export CONCLAVE_ENDPOINTS",
        "export CONCLAVE_KEY= CONCLAVE_ENDPOINTS=a:1,b:2 CONCLAVE_CERT= # none",
        "CONCLAVE_ENDPOINTS=a:1,\\\r\n  b:2", "CONCLAVE_ENDPOINTS=\"\n  a:1\n  b:2\n\"",
        "CONCLAVE_USER= CONCLAVE_ENDPOINTS=${NONE:-a:1},${OTHER:-c:3}",
        "A=a; PORT=1\nCONCLAVE_ENDPOINTS=\"$A:${PORT}\",$OTHER"}) {
    save(text);
    const Result<ClientOptions> options = read({{"OTHER", "b:2"}});
    ASSERT_TRUE(options) << text << ": " << options.error().message;
    EXPECT_EQ(options->endpoints, (Endpoints{"a:1", "b:2"})) << text;
  }
  save("CONCLAVE_ENDPOINTS=a:1\nCONCLAVE_CACERT=~/a\\ file.pem");
  EXPECT_EQ(read({{"HOME", directory_.path()}}).value().tls.ca_file, pem_);
}

TEST_F(OptionsFromEnvironmentTest, APasswordInTheFileIsTakenAsWritten) {
  const std::string password = R"($HOME \$ it's #1; x)";
  for (const std::string& login :
       {"CONCLAVE_USER=ann:" + password,
        std::string(R"(CONCLAVE_USER=ann CONCLAVE_PASSWORD='$HOME \$ it'\''s #1; x')"),
        "CONCLAVE_USER=ann # see: below\nCONCLAVE_PASSWORD=" + password,
        "CONCLAVE_USER=\"ann:" + password + "\" # ours"}) {
    save("CONCLAVE_ENDPOINTS=a:1\n" + login);
    const ClientOptions options = read({{"HOME", "/home"}}).value();
    EXPECT_EQ(options.user, "ann");
    EXPECT_EQ(options.password, password);
  }
}

TEST_F(OptionsFromEnvironmentTest, CredentialsReplaceThoseOfTheFileAndKeepItsCluster) {
  save("CONCLAVE_ENDPOINTS=a:1\nCONCLAVE_USER=bob\nCONCLAVE_PASSWORD=his\nCONCLAVE_KEY=" + pem_);
  const Values each{{"CONCLAVE_CACERT", pem_},  {"CONCLAVE_CERT", pem_},
                    {"CONCLAVE_KEY", pem_},     {"CONCLAVE_USER", "ann:x"},
                    {"CONCLAVE_PASSWORD", "x"}, {"CONCLAVE_PASSWORD_FILE", pem_}};
  for (const auto& [name, value] : each) {
    const ClientOptions options = read({{name, value}}).value();
    EXPECT_EQ(options.endpoints, Endpoints{"a:1"}) << name;
    EXPECT_EQ(options.tls.key_file, name == "CONCLAVE_CERT" ? "" : pem_) << name;
    EXPECT_EQ(options.password == "his", name == "CONCLAVE_CACERT" || name == "CONCLAVE_KEY")
        << name;
  }
  EXPECT_THAT(complaint({{"CONCLAVE_USER", "ann"}}), testing::HasSubstr("needs CONCLAVE_PASSWORD"));
}

TEST_F(OptionsFromEnvironmentTest, EndpointsTurnTheFileOff) {
  save("CONCLAVE_ENDPOINTS=a:1\nCONCLAVE_DIAL_TIMEOUT=9s\nCONCLAVE_COMMAND_TIMEOUT=wrong\n");
  EXPECT_EQ(read({{"CONCLAVE_ENDPOINTS", "b:2"}}).value().dial_timeout,
            ClientOptions().dial_timeout);
  const Values others{{"CONCLAVE_COMMAND_TIMEOUT", "3s"},
                      {"CONCLAVE_ENDPOINTS", "\r"},
                      {"CONCLAVE_USER", ""},
                      {"CONCLAVE_PASSWORD_FILE", pem_}};
  const ClientOptions merged = read(others).value();
  EXPECT_EQ(merged.endpoints, Endpoints{"a:1"});
  EXPECT_EQ(merged.dial_timeout, std::chrono::seconds(9));
  EXPECT_EQ(merged.request_timeout, std::chrono::seconds(3));
  EXPECT_EQ(merged.password_file, "");
}

TEST_F(OptionsFromEnvironmentTest, AUserHasExactlyOnePassword) {
  save("CONCLAVE_ENDPOINTS=a:1\n");
  for (const Values& values : {Values{{"CONCLAVE_USER", "ann:a:b \r"}},
                               Values{{"CONCLAVE_USER", "ann"}, {"CONCLAVE_PASSWORD", "a:b \r"}}}) {
    const ClientOptions options = read(values).value();
    EXPECT_EQ(options.user, "ann");
    EXPECT_EQ(options.password, "a:b ");
    EXPECT_EQ(options.fallback_password, "a:b \r");
  }
  EXPECT_EQ(
      read({{"CONCLAVE_USER", "ann"}, {"CONCLAVE_PASSWORD_FILE", pem_}}).value().password_file,
      pem_);
  EXPECT_EQ(complaint({{"CONCLAVE_USER", "ann:secret"}, {"CONCLAVE_PASSWORD_FILE", pem_}}),
            "CONCLAVE_PASSWORD_FILE and CONCLAVE_USER both give a password");
  EXPECT_EQ(complaint({{"CONCLAVE_USER", "ann"}}),
            "CONCLAVE_USER needs CONCLAVE_PASSWORD or CONCLAVE_PASSWORD_FILE");
}

TEST_F(OptionsFromEnvironmentTest, AnErrorNamesTheVariableAndItsLine) {
  const std::vector<std::pair<std::string, std::string>> mistakes{
      {"CONCLAVE_ENDPOINTS", "a"},       {"CONCLAVE_ENDPOINTS", ","},
      {"CONCLAVE_ENDPOINTS", "a:1;b:2"}, {"CONCLAVE_DIAL_TIMEOUT", "soon"},
      {"CONCLAVE_COMMAND_TIMEOUT", "0"}, {"CONCLAVE_CACERT", pem_ + ".no"},
      {"CONCLAVE_USER", "ann"}};
  for (const auto& [name, value] : mistakes) {
    save("CONCLAVE_ENDPOINTS=a:1\n");
    EXPECT_THAT(complaint({{name, value}}),
                testing::AllOf(testing::StartsWith(name), testing::Not(testing::HasSubstr(file_))));
    std::ofstream(file_) << "# ours\r\nCONCLAVE_ENDPOINTS=a:1\r\n" << name << '=' << value;
    EXPECT_THAT(complaint(), testing::StartsWith(name + " (" + file_ + ":3)"));
  }
  for (const char* list : {"$UNSET:1", "$(hostname):1", "\"a:1"}) {
    save(std::string("CONCLAVE_ENDPOINTS=") + list);
    EXPECT_THAT(complaint(), testing::StartsWith(file_ + ":1 "));
  }
  save("# CONCLAVE_ENDPOINTS=a:1\n");
  EXPECT_EQ(complaint(), file_ + " has no CONCLAVE_ENDPOINTS");
  for (const char* line :
       {"CONCLAVE_ENDPOINTS=", "CONCLAVE_ENDPOINTS: a:1", "CONCLAVE_ENDPOINT=a:1"}) {
    save(std::string("A='two\nlines'\n") + line);
    EXPECT_THAT(complaint(), testing::HasSubstr(file_ + ":3"));
  }
}

}  // namespace
}  // namespace conclave
