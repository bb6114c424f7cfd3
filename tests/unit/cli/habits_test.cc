// Command lines and variables that people bring along from flock, etcdctl, kubectl and Consul.

#include <algorithm>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/unread_variables.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class HabitsTest : public testing::Test {
 protected:
  // Each verb that runs a program, with all of its operands.
  static constexpr const char* kBeginnings[] = {"lock a",      "elect a b",    "once a",
                                                "watch a b",   "register a b", "rollout run a",
                                                "semaphore a", "tasks work a"};

  Result<Arguments> parse(const std::string& line) const {
    std::vector<std::string> words;
    std::istringstream in(line);
    for (std::string word; in >> word;) words.push_back(word);
    return parse_arguments(words, all_verbs(), environment());
  }
  std::string complaint(const std::string& line) const {
    const auto arguments = parse(line);
    if (!arguments) return arguments.error().message;
    return arguments->help_error.value_or(Error{Errc::refused, "none"}).message;
  }
  std::vector<std::string> address_warnings(const std::string& line) const {
    return default_address_warnings(parse(line).value(), environment());
  }
  Environment environment() const {
    return [this](const std::string& name) {
      const auto found = variables_.find(name);
      return found == variables_.end() ? std::nullopt : std::optional(found->second);
    };
  }

  std::map<std::string, std::string> variables_;
};

TEST_F(HabitsTest, NoFlagAfterTheProgramVanishesSilently) {
  ASSERT_EQ(std::ranges::count(all_verbs(), true, &Verb::takes_command), std::ssize(kBeginnings));
  for (const std::string beginning : kBeginnings) {
    const Verb& verb = *parse(beginning).value().verb;
    std::vector<Flag> flags(verb.flags.begin(), verb.flags.end());
    flags.insert(flags.end(), global_flags().begin(), global_flags().end());
    for (const Flag& flag : flags) {
      std::vector<std::string> spellings{dashed(flag), dashed(flag) + "=1"};
      if (flag.letter != 0) spellings.push_back({'-', flag.letter});
      for (const std::string& spelling : spellings) {
        const std::string line = std::string(beginning).append(" job ").append(spelling) + " 1";
        const auto arguments = parse(line);
        if (!arguments) {
          EXPECT_THAT(arguments.error().message, HasSubstr("go after --")) << line;
          continue;
        }
        EXPECT_TRUE(!flag.acts_on_existing || flag.runs_command) << line;
        EXPECT_THAT(arguments->warnings, testing::Contains(HasSubstr(dashed(flag)))) << line;
      }
    }
  }
}

TEST_F(HabitsTest, AFlagThatWouldSkipTheProgramIsRefused) {
  for (const std::string beginning : kBeginnings) {
    for (const char* rest :
         {" job -h db1", " job -h", " job -hdb1", " job --hel", " job --version", " job -h -- x"}) {
      EXPECT_THAT(complaint(beginning + rest), HasSubstr("go after --")) << beginning << rest;
    }
    for (const char* rest : {" -h", " --help -- job", " -- job -h"}) {
      EXPECT_EQ(complaint(beginning + rest), "none") << beginning << rest;
    }
    EXPECT_TRUE(parse("help " + beginning + " job").value().help);
  }
  for (const char* line : {"lock pg_dump -h db1", "lock a job --list", "lock a job --status"}) {
    EXPECT_THAT(complaint(line), HasSubstr("nothing was run")) << line;
  }
}

TEST_F(HabitsTest, TheHelpIsPrintedWhereverItIsAskedFor) {
  for (const std::string beginning : kBeginnings) {
    for (const char* rest : {" job --help", " --help job", " job --help now", " job --help -- x"}) {
      EXPECT_TRUE(parse(beginning + rest).value().help) << beginning << rest;
      EXPECT_EQ(complaint(beginning + rest), "none") << beginning << rest;
    }
    EXPECT_TRUE(parse(beginning + " job -h").value().help) << beginning;
  }
}

TEST_F(HabitsTest, OurFlagsAfterTheProgramKeepTheirMeaning) {
  const Arguments last = parse("lock a job now --ttl 30").value();
  EXPECT_THAT(last.command, ElementsAre("job", "now"));
  EXPECT_EQ(last.get(kTtlFlag), std::chrono::seconds(30));
  EXPECT_THAT(last.warnings, ElementsAre(HasSubstr("--ttl is read by conclave")));
  EXPECT_THAT(parse("lock a git checkout -- file").value().warnings,
              ElementsAre(HasSubstr("-- is read by conclave, and is not passed to \"git\"")));
  EXPECT_EQ(complaint("semaphore a job --durable --resume"), "none");
  for (const char* line : {"lock a --ttl 30 job now", "-w json lock -q a -- job --ttl 30",
                           "lock a --label -h job", "elect a b --ttl 30", "get a b --prefix=0"}) {
    EXPECT_THAT(parse(line).value().warnings, IsEmpty()) << line;
  }
}

TEST_F(HabitsTest, TheWordsOfOtherToolsGetAPointer) {
  const std::map<std::string, std::string> pointers{
      {"lock -n a job", "--timeout 0"},
      {"lock -n=3 a job", "conclave semaphore NAME --limit N"},
      {"once a --nonblock job", "--timeout 0"},
      {"lock --wait 5 a job", "--timeout TIME"},
      {"lock a -c job", "-- sh -c"},
      {"lock -s a job", "--shared"},
      {"status --json", "-w json"},
      {"status -o json", "-w json"},
      {"-o json status", "-w json"},
      {"rollout status --output=json", "-w json"},
      {"status -w", "write --watch"},
      {"discover -w web", "write --watch"},
      {"election db", "did you mean elect?"},
      {"rollout list", "did you mean rollout status?"}};
  for (const auto& [line, pointer] : pointers) {
    EXPECT_THAT(complaint(line), HasSubstr(pointer)) << line;
  }
  EXPECT_THAT(parse("lock -w 5 a job").value().warnings, ElementsAre(HasSubstr("--timeout 5")));
  EXPECT_THAT(parse("status -w json").value().warnings, IsEmpty());
  EXPECT_THAT(parse("discover web -w addr").value().warnings, IsEmpty());
  for (const char* line : {"lock a head -n 1", "lock a sh -c job", "lock a curl -o file"}) {
    EXPECT_THAT(complaint(line), testing::AllOf(HasSubstr("go after --"), Not(HasSubstr("write"))));
  }
}

TEST_F(HabitsTest, EtcdctlsVariablesGetAWarningUnlessAClusterIsNamed) {
  for (const std::string name :
       {"ENDPOINTS", "ENDPOINT", "DISCOVERY_SRV", "CACERT", "CERT", "KEY", "USER", "PASSWORD"}) {
    variables_ = {{"ETCDCTL_" + name, "1"}};
    EXPECT_THAT(address_warnings("lock a"), ElementsAre(HasSubstr("ETCDCTL_" + name + " is set")));
    EXPECT_THAT(address_warnings("lock a --endpoints h:1"), IsEmpty());
  }
  variables_ = {{"ETCDCTL_PASSWORD", "secret"}};
  EXPECT_THAT(address_warnings("lock a"), ElementsAre(Not(HasSubstr("secret"))));
  for (const char* same : {"http://127.0.0.1:2379", "http://127.0.0.1:2379/", "localhost:2379"}) {
    variables_ = {{"ETCDCTL_API", "3"},
                  {"ETCDCTL_ENDPOINTS", same},
                  {"ETCDCTL_COMMAND_TIMEOUT", "30s"},
                  {"ETCDCTL_WRITE_OUT", "json"}};
    EXPECT_THAT(address_warnings("lock a"), IsEmpty());
  }
}

TEST_F(HabitsTest, ASettingsFileThatIsNotUsedGetsAWarning) {
  variables_ = {{"CONCLAVE_SETTINGS_FILE", "/dev/null/missing"}};
  EXPECT_THAT(address_warnings("lock a"), ElementsAre(HasSubstr("missing, which cannot be read")));
  EXPECT_THAT(address_warnings("lock a --endpoints h:1"), IsEmpty());
  variables_ = {{"CONCLAVE_SETTINGS_FILE", "/proc/self"}};
  EXPECT_THAT(address_warnings("lock a"), ElementsAre(HasSubstr("is not a regular file")));
  for (const char* off : {"", "/dev/null"}) {
    variables_ = {{"CONCLAVE_SETTINGS_FILE", off}};
    EXPECT_THAT(address_warnings("lock a"), IsEmpty());
  }
}

}  // namespace
}  // namespace conclave::cli
