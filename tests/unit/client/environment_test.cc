#include "conclave/client/environment.h"

#include <chrono>
#include <fstream>
#include <map>
#include <optional>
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

TEST_F(OptionsFromEnvironmentTest, ANamedFileMustExistUnlessItIsIgnored) {
  for (const std::string& path : {file_, pem_ + "/below", std::string(directory_.path())}) {
    EXPECT_THAT(complaint({{"CONCLAVE_SETTINGS_FILE", path}}),
                testing::StartsWith("CONCLAVE_SETTINGS_FILE: cannot read " + path + ": "));
  }
  EXPECT_EQ(complaint({{"CONCLAVE_ENDPOINTS", "a:1"}}), "accepted");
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
        "NOTE=\"open\nCONCLAVE_ENDPOINTS=\"a:1,b:2\"",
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
      {"CONCLAVE_ENDPOINTS", "$UNSET"},  {"CONCLAVE_ENDPOINTS", "a:1;b:2"},
      {"CONCLAVE_DIAL_TIMEOUT", "soon"}, {"CONCLAVE_COMMAND_TIMEOUT", "0"},
      {"CONCLAVE_CACERT", pem_ + ".no"}, {"CONCLAVE_USER", "ann"}};
  for (const auto& [name, value] : mistakes) {
    save("CONCLAVE_ENDPOINTS=a:1\n");
    EXPECT_THAT(complaint({{name, value}}),
                testing::AllOf(testing::StartsWith(name), testing::Not(testing::HasSubstr(file_))));
    std::ofstream(file_) << "# ours\r\nCONCLAVE_ENDPOINTS=a:1\r\n" << name << '=' << value;
    EXPECT_THAT(complaint(), testing::StartsWith(name + " (" + file_ + ":3)"));
  }
  for (const char* list : {"$UNSET:1", "$(hostname):1", "\"a:1"}) {
    save(std::string("CONCLAVE_ENDPOINTS=") + list);
    EXPECT_THAT(complaint(), testing::StartsWith("CONCLAVE_ENDPOINTS (" + file_ + ":1)"));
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
