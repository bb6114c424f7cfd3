// Command lines and variables that people bring along from flock, etcdctl, kubectl and Consul.

#include <algorithm>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/settings.h"
#include "conclave/cli/verbs/verb_table.h"

#include "tests/support/fresh_directory.h"

namespace conclave::cli {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class HabitsTest : public testing::Test {
 protected:
  // Each verb that runs a program, with all of its operands.
  static constexpr const char* kBeginnings[] = {"lock a",      "elect a b",    "once a",
                                                "watch a b",   "register a b", "rollout run a",
                                                "semaphore a", "tasks work a"};

  static std::vector<std::string> words_of(const std::string& line) {
    std::vector<std::string> words;
    std::istringstream in(line);
    for (std::string word; in >> word;) words.push_back(word);
    return words;
  }
  Result<Arguments> parse(const std::string& line) const {
    return parse_arguments(words_of(line), all_verbs(), environment());
  }
  std::string complaint(const std::string& line) const {
    const auto arguments = parse(line);
    if (!arguments) return arguments.error().message;
    return arguments->help_error.value_or(Error{Errc::refused, "none"}).message;
  }
  std::string settings_complaint(const std::string& line) const {
    const auto arguments = parse_with_settings(words_of(line), all_verbs(), environment());
    if (!arguments) return arguments.error().message;
    return arguments->settings_error.value_or(Error{Errc::refused, "none"}).message;
  }
  Environment environment() const {
    return [this](const std::string& name) {
      const auto found = variables_.find(name);
      return found == variables_.end() ? std::nullopt : std::optional(found->second);
    };
  }

  std::map<std::string, std::string> variables_;
};

TEST_F(HabitsTest, EveryFlagOfOursAfterTheProgramIsRefused) {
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
        EXPECT_THAT(complaint(line), HasSubstr("go after --")) << line;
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

TEST_F(HabitsTest, TheRefusalNamesTheWordThatIsUnclear) {
  EXPECT_THAT(complaint("lock -q a job now --ttl 30 x"),
              HasSubstr("--ttl may be meant for \"job\" or for conclave"));
  EXPECT_THAT(complaint("lock a git checkout -- file"), HasSubstr("-- may be meant for \"git\""));
  EXPECT_THAT(complaint("lock a --user ann:secret job --password=secret"),
              Not(HasSubstr("secret")));
  for (const char* line : {"lock a --ttl 30 job now", "-w json lock -q a -- job --ttl 30",
                           "lock a --label -h job", "elect a b --ttl 30", "get a b --prefix=0"}) {
    EXPECT_THAT(parse(line).value().warnings, IsEmpty()) << line;
  }
}

TEST_F(HabitsTest, TheFlagsOfOtherToolsAreRefused) {
  for (const char* line : {"lock -n a job", "once a --nonblock job", "lock --wait 5 a job",
                           "lock a -c job", "lock -s a job", "status --json", "-o json status"}) {
    EXPECT_THAT(complaint(line), HasSubstr("unknown flag")) << line;
  }
  for (const char* line :
       {"lock -w 5 a job", "once a -w5 -- job", "semaphore a -w=1m -- job", "tasks wait a -w 5"}) {
    EXPECT_THAT(complaint(line), HasSubstr("--write-out takes")) << line;
  }
  variables_ = {{"CONCLAVE_WRITE_OUT", "addr"}};
  EXPECT_EQ(complaint("once a -- job"), "none") << "the variable may be meant for discover";
  EXPECT_THAT(parse("status -w json").value().warnings, IsEmpty());
  EXPECT_THAT(parse("discover web -w addr").value().warnings, IsEmpty());
  for (const char* line : {"lock a head -n 1", "lock a sh -c job", "lock a curl -o file"}) {
    EXPECT_THAT(complaint(line), testing::AllOf(HasSubstr("go after --"), Not(HasSubstr("write"))));
  }
}

TEST_F(HabitsTest, AWordWithoutEffectIsRefused) {
  for (const char* line :
       {"lock a --list --ttl 5", "lock a --list --timeout 5", "lock a --break 3 --label x",
        "once a --retire --every 1h", "semaphore a --freeze --zone z", "elect a --leader --ttl 5",
        "semaphore a --status --resume", "render nginx --show --service web"}) {
    EXPECT_THAT(complaint(line), HasSubstr("has no effect with")) << line;
  }
  for (const char* line :
       {"lock a --list -- job", "lock a --break 3 -- job", "elect a --list -- job"}) {
    EXPECT_THAT(complaint(line), HasSubstr("runs no COMMAND")) << line;
  }
  for (const char* line :
       {"get a --count-only --keys-only", "render nginx out --show",
        "render nginx out --once --wait 1s", "override a b --clear --reason r"}) {
    EXPECT_THAT(complaint(line), HasSubstr("exclude each other")) << line;
  }
  for (const char* line :
       {"elect a --step-down --timeout 5 --force", "semaphore a --status --watch",
        "semaphore a --set-limit 5% --fleet 9", "elect a --list --database redis"}) {
    EXPECT_EQ(complaint(line), "none") << line;
  }
  variables_ = {{"CONCLAVE_SETTINGS_FILE", ""}};
  EXPECT_EQ(settings_complaint("get a --password x"), "--password needs --user");
}

TEST_F(HabitsTest, NoVerbTakesASurplusArgumentOrTwoValuesForAFlag) {
  for (const Verb& verb : all_verbs()) {
    const std::string name(verb.name);
    if (!verb.takes_command && !verb.operands.ends_with("…]")) {
      EXPECT_THAT(complaint(name + " a b c d e"), HasSubstr("unexpected argument")) << name;
    }
    for (const Flag& flag : verb.flags) {
      const std::string line = name + " " + dashed(flag) + "=0 " + dashed(flag) + "=1";
      if (flag.is_list) continue;
      const bool is_preset = flag.name == "copy" || line.starts_with("tasks work --kill-after") ||
                             line.starts_with("tasks work --exit-after-failures") ||
                             line.starts_with("tasks work --keep-errors") ||
                             line.starts_with("tasks work --finish-on-stop");
      EXPECT_NE(complaint(line).find("more than once") != std::string::npos, is_preset) << line;
    }
  }
}

TEST_F(HabitsTest, AMissingSettingsFileStopsWhateverConnects) {
  variables_ = {{"CONCLAVE_SETTINGS_FILE", "/dev/null/missing"}};
  for (const char* line : {"lock a", "get a", "lock a --endpoints h:1", "member list"}) {
    EXPECT_THAT(settings_complaint(line), HasSubstr("cannot read /dev/null/missing")) << line;
  }
  EXPECT_TRUE(parse_with_settings(words_of("version"), all_verbs(), environment()));
  EXPECT_EQ(settings_complaint("lock a --endpoints h:1 --namespace /a/"), "none");
  EXPECT_EQ(settings_complaint("snapshot save f --endpoints h:1"), "none");
}

TEST_F(HabitsTest, TheSettingsFileMaySetEveryCommonFlag) {
  const test::FreshDirectory directory;
  const std::string path = directory.path() + "/settings";
  variables_ = {{"CONCLAVE_SETTINGS_FILE", path}};
  for (const Flag& flag : global_flags()) {
    std::ofstream(path) << variable_of(flag) << "=\nCONCLAVE_ENDPOINTS=h:1\n";
    EXPECT_EQ(settings_complaint("get a"), "none");
  }
}

TEST_F(HabitsTest, ANamespaceMustEndInASeparator) {
  variables_ = {{"CONCLAVE_SETTINGS_FILE", ""}};
  for (const std::string line :
       {"get a", "lock a", "setup client a", "role grant-permission r --for x"}) {
    for (const char* bare : {" --namespace /app", " --namespace app2", " --namespace /café"}) {
      EXPECT_THAT(settings_complaint(line + bare), HasSubstr("--bare-namespace")) << line;
      EXPECT_EQ(settings_complaint(line + bare + " --bare-namespace"), "none") << line;
    }
    for (const char* closed : {" --namespace /app/", " --namespace app:", " --namespace app-"}) {
      EXPECT_EQ(settings_complaint(line + closed), "none") << line;
    }
  }
  EXPECT_EQ(settings_complaint("snapshot save f --namespace /app"), "none");
}

}  // namespace
}  // namespace conclave::cli
