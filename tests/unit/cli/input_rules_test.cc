#include "conclave/cli/args/input_rules.h"

#include <fstream>
#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/cli/args/likely_mistakes.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/cli/verbs/verb_table.h"

#include "tests/support/fresh_directory.h"

namespace conclave::cli {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using namespace std::chrono_literals;
using namespace std::string_literals;

class InputRulesTest : public testing::Test {
 protected:
  using Line = std::vector<std::string>;

  Result<Arguments> parse(const Line& words) const {
    Result<Arguments> arguments = parse_arguments(words, all_verbs(), environment());
    if (!arguments) return arguments;
    const auto read = arguments->read_password_files([this](const std::string& path) {
      return path == "f" ? Result<std::string>(file_) : Error{Errc::io, "cannot read " + path};
    });
    if (!read) return read.error();
    return arguments;
  }
  std::string complaint(const Line& words) const {
    const auto arguments = parse(words);
    return arguments ? "none" : arguments.error().message;
  }
  std::vector<std::string> warnings(const Line& words) const {
    const auto arguments = parse(words);
    return arguments ? arguments->warnings : Line{"refused", arguments.error().message};
  }
  // As the client gets them.
  std::string login(Line words) const {
    words.emplace_back("services");
    const auto arguments = parse(words);
    if (!arguments) return arguments.error().message;
    const ClientOptions options = client_options(*arguments).value();
    return options.user + " " + options.password;
  }
  Environment environment() const {
    return [this](const std::string& name) {
      const auto found = variables_.find(name);
      return found == variables_.end() ? std::nullopt : std::optional(found->second);
    };
  }

  std::map<std::string, std::string> variables_;
  std::string file_ = "secret\n";
};

TEST_F(InputRulesTest, NamesOfUsersAndRolesAreUtf8) {
  EXPECT_THAT(complaint({"user", "add", "ren\xe9:secret"}), HasSubstr("the name must be UTF-8"));
  EXPECT_THAT(complaint({"role", "get", "caf\xe9"}), HasSubstr("the role must be UTF-8"));
  EXPECT_EQ(complaint({"role", "grant-permission", "caf\xc3\xa9", "read", "\xff"}), "none");
  EXPECT_FALSE(check_new_password("caf\xe9"));
  EXPECT_TRUE(check_new_password("caf\xc3\xa9"));
}

TEST_F(InputRulesTest, ANameThatWouldBeASecondLockIsRefused) {
  for (const std::string name :
       {"a\r", "a\n", "a ", " a", "a\tb", "\uFEFFa", "a\u00A0", "a\u200Bb"}) {
    for (const Line& words : {Line{"lock", name},
                              {"lock", name, "--detach"},
                              {"lock", "b", "--also", "c," + name},
                              {"elect", name, "v"},
                              {"semaphore", name},
                              {"once", name, "--every", "1h"},
                              {"rollout", "start", name},
                              {"rollout", "start", "r", "--version", name}}) {
      EXPECT_THAT(complaint(words), HasSubstr(" must not ")) << words[0] << go_quoted(name);
      EXPECT_EQ(printable(complaint(words)), complaint(words));
    }
  }
  EXPECT_THAT(complaint({"lock", "deploy\r"}), HasSubstr("Windows line ends"));
  for (const char* name : {"my lock", "a/b", "gr\u00f6\u00dfe", "\u65e5\u672c"}) {
    EXPECT_THAT(parse({"lock", name})->operands, ElementsAre(name));
    EXPECT_THAT(warnings({"lock", name}), IsEmpty());
  }
}

TEST_F(InputRulesTest, AnOperandThatLooksLikeAnActionGetsAHint) {
  const auto hints = [this](const Line& words) { return likely_mistakes(parse(words).value()); };
  EXPECT_THAT(hints({"lock", "list"}),
              ElementsAre("\"list\" is taken as an operand, so this command joins a queue; you may "
                          "mean --list"));
  EXPECT_THAT(hints({"elect", "db", "status"}), ElementsAre(testing::EndsWith("mean --status")));
  EXPECT_THAT(hints({"elect", "pause", "db", "--ttl", "10s"}),
              ElementsAre(testing::EndsWith("mean --pause")));
  EXPECT_THAT(hints({"elect", "db", "step-down"}), ElementsAre(testing::EndsWith("--step-down")));
  EXPECT_THAT(hints({"semaphore", "list"}), ElementsAre(testing::EndsWith("mean --list")));
  for (const Line& meant : {Line{"lock", "list", "--", "true"},
                            {"lock", "--list", "list"},
                            {"lock", "list", "-q"},
                            {"lock", "pause"},
                            {"lock", "shared"},
                            {"lock", "job", "--", "ls"},
                            {"lock", "job", "--", "git", "status"},
                            {"elect", "db", "leader", "--", "./serve"},
                            {"elect", "db", "status", "--stay"},
                            {"get", "list"}}) {
    EXPECT_THAT(hints(meant), IsEmpty()) << testing::PrintToString(meant);
  }
}

TEST_F(InputRulesTest, ATtlThatLooksLikeMillisecondsGetsAHint) {
  const auto hints = [this](const std::string& ttl) {
    return likely_mistakes(parse({"register", "web", "h:1", "--ttl", ttl}).value());
  };
  EXPECT_THAT(
      hints("30000"),
      ElementsAre("--ttl 30000 means 30000 seconds; for milliseconds, write --ttl 30000ms"));
  for (const char* meant : {"30", "500", "3600", "86400", "30000s", "30000ms"}) {
    EXPECT_THAT(hints(meant), IsEmpty()) << meant;
  }
}

TEST_F(InputRulesTest, AValueThatAnotherWouldReplaceIsRefused) {
  EXPECT_THAT(parse({"services", "-w", "json", "--write-out", "table"}).error().message,
              HasSubstr("--write-out is given more than once"));
  EXPECT_THAT(warnings({"dns", "--copy", "of-the-unit", "--copy", "of-the-site"}),
              ElementsAre("--copy is given more than once; only its last value counts"));
  EXPECT_THAT(warnings({"lock", "a", "--ttl", "5", "--ttl", "5"}), IsEmpty()) << "nothing is lost";
  EXPECT_THAT(warnings({"register", "web", "h:1", "--check", "a", "--check", "b"}), IsEmpty());
}

TEST_F(InputRulesTest, ANamedValueThatAnotherWouldReplaceIsRefused) {
  for (const Line& start : {Line{"register", "web", "h:1", "--meta"},
                            {"discover", "web", "--meta"},
                            {"render", "nginx", "out", "--set"}}) {
    const auto with = [&](const std::string& first, const std::string& second) {
      Line words = start;
      words.insert(words.end(), {first, start.back(), second});
      const auto arguments = parse(words);
      return arguments ? "" : arguments.error().message;
    };
    const auto refuses = HasSubstr(start.back() + " \"a\" is given more than once");
    EXPECT_THAT(with("a=1", "a=2"), refuses);
    EXPECT_THAT(with("a=1, a=", "b=1"), refuses);
    EXPECT_THAT(with("a=1,b=2", "a=1,ab=3"), IsEmpty());
  }
}

TEST_F(InputRulesTest, AnIdWithAnOuterBlankIsUsedAsGivenWithOneWarning) {
  for (const std::string name : {"a ", " a", "\uFEFFa", "a\u00A0", "a\u200Bb"}) {
    for (const Line& words : {Line{"semaphore", "s", "--id", name},
                              {"semaphore", "s", "--zone", name},
                              {"semaphore", "s", "--release", name},
                              {"register", name, "h:1"},
                              {"register", "web", "h:1", "--id", name, "--id", name},
                              {"discover", name},
                              {"override", "web", name},
                              {"rollout", "run", "r", "--id", name},
                              {"rollout", "pause", name},
                              {"rollout", "hold", "r", name}}) {
      EXPECT_THAT(warnings(words), ElementsAre(HasSubstr(go_quoted(name)))) << words[0];
    }
    EXPECT_EQ(parse({"semaphore", "s", "--id", name})->get(TextFlag("id", ValueKind::key_part)),
              name);
    EXPECT_EQ(parse({"override", "web", name})->operands[1], name);
  }
  // No release could store this one, since the recipes refuse it.
  EXPECT_THAT(complaint({"semaphore", "s", "--id", "a\r"}), HasSubstr("--id must not contain"));
}

TEST_F(InputRulesTest, UsersMembersAndPrefixesMayAlsoHaveLineEnds) {
  for (const std::string name : {"a\r", "a\n", "a ", "a\tb", "\uFEFFa"}) {
    for (const Line& words : {Line{"member", "add", name},
                              {"role", "add", name},
                              {"role", "grant-permission", name, "read", "k"},
                              {"user", "add", name + ":secret"},
                              {"user", "passwd", name},
                              {"user", "grant-role", "ann", name},
                              {"dns", "--zone", name}}) {
      EXPECT_THAT(warnings(words), ElementsAre(HasSubstr(go_quoted(name)))) << words[0];
      EXPECT_THAT(warnings(words), ElementsAre(Not(HasSubstr("secret"))));
    }
    EXPECT_THAT(warnings({"mirror", "p", "--dest-user", name + ":secret"}), IsEmpty());
    EXPECT_THAT(warnings({"get", "k", "--user", name + ":secret"}), IsEmpty());
    EXPECT_EQ(parse({"get", "k", "--user", name})->get(kUserFlag), name);
  }
  const Line mirror{"mirror", "config/\r", "--to", "d/"};
  EXPECT_THAT(warnings(mirror), ElementsAre(HasSubstr("the prefix should not end with a line")));
  EXPECT_THAT(parse(mirror)->operands, ElementsAre("config/\r"));
}

TEST_F(InputRulesTest, TheNamesInAListHaveTheSameRules) {
  for (const std::string name : {"a\r\nb", "a\tb", "a\x1b", "\uFEFFa", "a\u00A0", "a\u200Bb"}) {
    for (const Line& words : {Line{"render", "t", "f", "--service", "web," + name},
                              {"render", "t", "f", "--tag", "blue", "--tag", name},
                              {"render", "t", "f", "--meta", "team=a," + name + "=b"},
                              {"discover", "web", "--tag", name},
                              {"discover", "web", "--meta", name + "=b"},
                              {"discover", "web", "--version", name},
                              {"register", "web", "h:1", "--tag", name},
                              {"catalog", "--datacenter", name},
                              {"console", "--expect-services", name}}) {
      EXPECT_THAT(warnings(words), ElementsAre(HasSubstr(words[words.size() - 2] + " should not ")))
          << words[0] << go_quoted(name);
    }
  }
  // These work in release 0.1.
  EXPECT_THAT(parse({"render", "t", "f", "--service", "web, db\r"})
                  .value()
                  .list(ListFlag("service", ValueKind::name)),
              ElementsAre("web", "db"));
  EXPECT_EQ(complaint({"register", "web", "h:1", "--meta", "a = b\nc, d=e\r", "--version", "1.2 "}),
            "none");
  EXPECT_THAT(
      tags_of(parse({"discover", "web", "--tag", "Host(`a`, `b`)\r", "--tag", "c\n"}).value()),
      ElementsAre("Host(`a`, `b`)", "c"));
}

TEST_F(InputRulesTest, WhatOnlyDescribesAnInstanceStaysAsItIs) {
  for (const std::string text : {"\uFEFFa", "a\u00A0", "a\u200Bb", "a\u00ADb", "a\u200E"}) {
    const auto arguments =
        parse({"register", "w", "h:1", "--version", text, "--meta", text + "=b"});
    ASSERT_TRUE(arguments) << arguments.error().message;
    EXPECT_EQ(arguments->get(TextFlag("version")), text);
    EXPECT_THAT(arguments->list(kMetaFlag), ElementsAre(text + "=b"));
  }
}

TEST_F(InputRulesTest, WhatIsStoredUnderAWrongNameCanBeReadChangedAndCleared) {
  for (const Line& words : {Line{"lock", "a\r", "--list"},
                            {"lock", "a\r", "--break", "4"},
                            {"lock", "a\r", "--renew", "t"},
                            {"elect", "a\r", "--leader"},
                            {"elect", "a\r", "--listen"},
                            {"elect", "a\r", "--hand-over", "v"},
                            {"once", "a\r", "--list"},
                            {"semaphore", "a\r", "--watch"},
                            {"semaphore", "a\r", "--freeze"},
                            {"semaphore", "a\r", "--unfreeze"},
                            {"semaphore", "a\r", "--set-limit", "2"},
                            {"semaphore", "a\r", "--id", "b", "--durable", "--resume"},
                            {"semaphore", "a\r", "--release", "b"},
                            {"user", "delete", "a\r"}}) {
    EXPECT_THAT(parse(words).value().operands, ElementsAre("a\r"));
    EXPECT_THAT(warnings(words), ElementsAre(HasSubstr("Windows line ends")));
  }
  EXPECT_THAT(complaint({"lock", "a\r", "--list=false"}), HasSubstr(" must not "));
  EXPECT_THAT(parse({"lock", "--break", "5", "--", "-x"}).value().operands, ElementsAre("-x"));
}

TEST_F(InputRulesTest, FlagsThatDoNotGoTogetherAreNamed) {
  const std::pair<Line, const char*> cases[] = {
      {{"get", "a", "--from-key", "--prefix"}, "--prefix and --from-key exclude each other"},
      {{"role", "grant-permission", "r", "read", "a", "--from-key", "--prefix"},
       "--prefix and --from-key exclude each other"},
      {{"role", "grant-permission", "r", "read", "a", "b", "--prefix"},
       "--prefix and RANGE_END exclude each other"},
      {{"put", "k", "v", "--ignore-value"}, "--ignore-value and VALUE exclude each other"},
      {{"lock", "a", "--detach", "--", "true"}, "--detach runs no COMMAND"},
      {{"semaphore", "s", "--reason", "r"}, "--reason needs --freeze"},
      {{"get", "a", "--from-key", "--prefix=false"}, "none"},
      {{"lock", "a", "--list", "--break", "4"}, "none"}};
  for (const auto& [words, expected] : cases) EXPECT_THAT(complaint(words), HasSubstr(expected));
}

TEST(VerbTables, ExclusionsNameOnlyWhatTheVerbHas) {
  for (const Verb& verb : all_verbs()) {
    std::vector<std::string> known{"", "COMMAND"};
    for (const Flag& flag : verb.flags) known.emplace_back(flag.name);
    for (std::string_view word : items_of(verb.operands, ' ')) {
      known.emplace_back(word.starts_with('[') ? word.substr(1, word.size() - 2) : word);
    }
    for (const Flag& flag : verb.flags) {
      for (const std::string_view list : {flag.excludes, flag.needs}) {
        for (const auto word : items_of(list, ' ')) EXPECT_THAT(known, Contains(word)) << verb.name;
      }
    }
  }
}

TEST_F(InputRulesTest, APathKeepsItsLineEndIfOnlyThatFileExists) {
  const auto directory = test::FreshDirectory::in_memory();
  const std::string path = directory.path() + "/backup.db";
  const auto operand = [&] { return parse({"snapshot", "status", path + "\r"})->operands.at(0); };
  EXPECT_EQ(operand(), path);
  std::ofstream(path + "\r") << "of release 0.1";
  EXPECT_EQ(operand(), path + "\r");
  std::ofstream(path) << "of release 0.2";
  EXPECT_EQ(operand(), path);
}

TEST_F(InputRulesTest, KeysValuesAndCommandsStayAsTheyAre) {
  EXPECT_THAT(parse({"put", " k\r", "v\r\n"})->operands, ElementsAre(" k\r", "v\r\n"));
  EXPECT_THAT(parse({"elect", "e", "v\r", "--", "x\r"})->command, Contains("x\r"));
}

TEST_F(InputRulesTest, AddressesNumbersAndPathsLoseTheirLineEnds) {
  variables_ = {{"CONCLAVE_ENDPOINTS", "\uFEFFa:1\r\nb:2, c:3\r"},
                {"CONCLAVE_DIAL_TIMEOUT", "3s\r"},
                {"CONCLAVE_HEX", "True\r"},
                {"CONCLAVE_CERT", "\r"},
                {"CONCLAVE_CACERT", "my ca.pem\r"}};
  const Arguments arguments = parse({"register", "web", " h:80\r", "--weight", "5\r"}).value();
  EXPECT_THAT(arguments.list(kEndpointsFlag), ElementsAre("a:1", "b:2", "c:3"));
  EXPECT_EQ(arguments.get(kDialTimeoutFlag), 3s);
  EXPECT_TRUE(arguments.get(kHexFlag));
  EXPECT_FALSE(arguments.has(kCertFlag));
  EXPECT_EQ(arguments.get(kCacertFlag), "my ca.pem");
  EXPECT_EQ(arguments.operands[1], "h:80");
  EXPECT_EQ(arguments.get(NumberFlag("weight")), 5);
  EXPECT_EQ(parse({"lease", "grant", "2 min"})->operands[0], "120");
  EXPECT_EQ(parse({"member", "remove", "8e\r"})->operands[0], "8e");
}

TEST_F(InputRulesTest, APasswordIsTheSameFromEverySource) {
  for (const std::string& saved : {" p:\u00e4 "s, " p:\u00e4 \n"s, " p:\u00e4 \r\nnote\r\n"s,
                                   "\uFEFF p:\u00e4 \r"s, "\xff\xfe \0p\0:\0\xe4\0 \0\r\0\n\0"s}) {
    file_ = saved;
    EXPECT_EQ(login({"--user", "ann", "--password-file", "f"}), "ann  p:\u00e4 ");
  }
  EXPECT_EQ(login({"--user", "ann:secret\r"}), "ann secret");
  EXPECT_EQ(login({"--user", "ann", "--password", "secret\r\n"}), "ann secret");
  EXPECT_EQ(parse({"services", "--password", "secret\r"})->raw_text(kPasswordFlag), "secret\r");
  EXPECT_EQ(parse({"user", "add", "ann:secret\r"})->operands[0], "ann:secret");
  file_ = "secret";
  EXPECT_EQ(
      parse({"mirror", "p", "--dest-user", "bo", "--dest-password-file", "f"})->get(kDestUserFlag),
      "bo:secret");
}

TEST_F(InputRulesTest, APasswordHasOneSource) {
  EXPECT_THAT(login({"--password-file", "f"}), HasSubstr("needs --user"));
  EXPECT_THAT(login({"--user", "ann:a", "--password-file", "f"}), HasSubstr("both give"));
  EXPECT_THAT(login({"--user=ann", "--password=a", "--password-file=f"}), HasSubstr("both give"));
  EXPECT_EQ(login({"--user", "ann", "--password-file", "g"}), "--password-file: cannot read g");
  variables_ = {{"CONCLAVE_USER", "ann:old"}, {"CONCLAVE_PASSWORD", "older"}};
  EXPECT_EQ(login({"--password-file", "f"}), "ann secret");
  variables_ = {{"CONCLAVE_PASSWORD_FILE", "g"}};
  EXPECT_EQ(login({}), " ");
  EXPECT_EQ(login({"--user", "root:r"}), "root r");
  file_ = "\nsecret\n";
  EXPECT_THAT(login({"--user=ann", "--password-file=f"}), HasSubstr("first line of f is empty"));
}

TEST_F(InputRulesTest, ACommandGetsThePasswordFileAndNotThePassword) {
  using Variable = std::pair<std::string, std::string>;
  const auto variables =
      connection_variables(parse({"services", "--user=ann", "--password-file=f"}).value());
  EXPECT_THAT(variables, Contains(Variable("CONCLAVE_PASSWORD", "")));
  EXPECT_THAT(variables,
              Contains(testing::Pair("CONCLAVE_PASSWORD_FILE", testing::EndsWith("/f"))));
}

TEST_F(InputRulesTest, EtcdctlsVariablesAreNamedIfTheyDiffer) {
  const auto sentence = [this](const Line& words) {
    return unread_variables(parse(words).value(), environment());
  };
  EXPECT_EQ(sentence({"services"}), "");
  variables_ = {{"ETCDCTL_ENDPOINTS", "h:1"}};
  EXPECT_EQ(sentence({"services"}),
            "ETCDCTL_ENDPOINTS is set but ignored: conclave reads CONCLAVE_ENDPOINTS");
  EXPECT_EQ(sentence({"services", "--endpoints", "h:1"}), "");
}

TEST(Durations, WhatTheCommandPrintsItReads) {
  for (const Duration time : std::initializer_list<Duration>{0s, 10s, 12min, 5h, 72h}) {
    const auto time_ms = std::chrono::duration_cast<std::chrono::milliseconds>(time);
    EXPECT_EQ(parse_duration(age_text(time_ms)), time_ms);
    EXPECT_EQ(parse_duration(go_duration(time)), time_ms);
  }
  EXPECT_EQ(parse_duration("3 min 40 s"), 220s);
  EXPECT_EQ(parse_duration("2 h 0 min"), 2h);
  EXPECT_EQ(parse_duration("250 ms"), 250ms);
  EXPECT_EQ(parse_duration(go_duration(20us)), 1ms) << "0 would mean no limit";
  EXPECT_EQ(parse_duration("1D12h"), 36h);
  EXPECT_EQ(parse_duration("2 weeks"), 14 * 24h);
  EXPECT_EQ(parse_duration("99999999d"), 100 * 365 * 24h);
  for (const char* wrong : {"1M", "1 month", "1y", "1 2", "1h 30", "1,5h", "1:30", "inf", "d"}) {
    EXPECT_FALSE(parse_duration(wrong)) << wrong;
  }
}

}  // namespace
}  // namespace conclave::cli
