#include "conclave/runner/tasks/placeholder.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>

namespace conclave::runner {
namespace {

using CommandWords = std::vector<std::string>;

TEST(Placeholder, AnIdIsPutInOnceAndOnlyIntoArguments) {
  CommandWords command{"./{}", "{}", "out/{}{}.mp4", "{ }"};
  put_id(command, "{}", "a {} $b");
  EXPECT_EQ(command, (CommandWords{"./{}", "a {} $b", "out/a {} $ba {} $b.mp4", "{ }"}));
}

TEST(Placeholder, IsRefusedInsideCode) {
  for (const CommandWords& command :
       std::vector<CommandWords>{{"sh", "-c", "gzip {}"},
                                 {"/bin/bash", "-euo", "pipefail", "-c", "gzip {}"},
                                 {"bash", "--norc", "-ec", "--", "gzip '{}'", "sh", "{}"},
                                 {"nice", "-n", "5", "env", "A=b", "dash", "-c", "-x", "{}"},
                                 {"busybox", "sh", "-c", "{}"},
                                 {"su", "-", "video", "-c", "encode {}"},
                                 {"runuser", "video", "--command=encode {}"},
                                 {"python3.11", "-c", "print('{}')"},
                                 {"python3", "-cprint('{}')"},
                                 {"flock", "--timeout", "5", "file", "-c", "echo {}"},
                                 {"perl", "-E", "say '{}'"},
                                 {"perl", "-le", "print '{}'"}}) {
    const Result<void> checked = check_placeholder(command, "{}");
    ASSERT_FALSE(checked) << ::testing::PrintToString(command);
    EXPECT_THAT(checked.error().message, ::testing::HasSubstr(R"(sh -c '… "$1"' sh {})"));
  }
}

TEST(Placeholder, IsAllowedAsAnArgumentOfCode) {
  for (const CommandWords& command :
       std::vector<CommandWords>{{"sh", "-c", "gzip \"$1\"", "sh", "{}"},
                                 {"bash", "-e", "encode.sh", "-c", "{}"},
                                 {"gzip", "-c", "{}"},
                                 {"python3", "-mcompileall", "{}"},
                                 {"python3", "-m", "gzip", "-c", "{}"},
                                 {"flock", "file", "gzip", "-c", "{}"},
                                 {"runuser", "-u", "video", "--", "gzip", "-c", "{}"}}) {
    EXPECT_TRUE(check_placeholder(command, "{}")) << ::testing::PrintToString(command);
  }
}

TEST(Placeholder, MustBeInAnArgument) {
  EXPECT_FALSE(check_placeholder({"rm", "{}"}, "%"));
  EXPECT_FALSE(check_placeholder({"{}"}, "{}"));
  EXPECT_FALSE(check_placeholder({"rm", "{}"}, ""));
}

TEST(Placeholder, BracesThatNothingReplacesGetAWarning) {
  EXPECT_THAT(warning_of_braces({"rm", "old/{}"}, ""), ::testing::HasSubstr("add -I {}"));
  EXPECT_THAT(warning_of_braces({"cp", "{}", "{.}.bak"}, "{}"), ::testing::HasSubstr("{.}"));
  EXPECT_EQ(warning_of_braces({"sh", "-c", "echo ${#}", "sh", "{}"}, "{}"), "");
  EXPECT_EQ(warning_of_braces({"curl", "-d", "{}", "ID"}, "ID"), "");
  EXPECT_EQ(warning_of_braces({"sh", "-c", "echo {} > \"$CONCLAVE_TASK_ID\""}, ""), "");
}

}  // namespace
}  // namespace conclave::runner
