#include "conclave/runner/tasks/placeholder.h"

#include <optional>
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

TEST(Placeholder, AnIdWithADashMustNotBecomeAFlag) {
  for (const CommandWords& command :
       std::vector<CommandWords>{{"rm", "{}"},
                                 {"gzip", "-c", "{}"},
                                 {"cp", "./{}", "{}.bak"},
                                 {"rm", "{}", "--"},
                                 {"conclave", "lock", "a", "--", "rm", "{}"},
                                 {"bash", "--norc", "encode.sh", "{}"},
                                 {"./deploy", "sh1", "-c", "{}"},
                                 {"bash", "encode.sh", "{}"}}) {
    EXPECT_TRUE(id_becomes_flag(command, "{}", "-rf")) << ::testing::PrintToString(command);
    EXPECT_FALSE(id_becomes_flag(command, "{}", "r-f"));
    EXPECT_FALSE(id_becomes_flag(command, "", "-rf"));
  }
  for (const CommandWords& command :
       std::vector<CommandWords>{{"cp", "--", "{}", "{}.bak"},
                                 {"bash", "-ce", "true", "sh", "{}"},
                                 {"rm", "./{}"},
                                 {"curl", "--data=id={}"},
                                 {"sh", "-c", "seq \"$1\" 0", "sh", "{}"},
                                 {"nice", "bash", "-euo", "pipefail", "-c", "true", "sh", "{}"}}) {
    EXPECT_FALSE(id_becomes_flag(command, "{}", "-rf")) << ::testing::PrintToString(command);
  }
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
                                 {"node22", "-e", "run('{}')"},
                                 {"docker", "run", "image", "python3.9", "-c", "{}"},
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
                                 {"./deploy", "node1", "--file={}"},
                                 {"./deploy", "node1.example.org", "-e", "{}"},
                                 {"scp", "keys/ssh2", "a", "{}"},
                                 {"python3", "-m", "gzip", "-c", "{}"},
                                 {"flock", "file", "gzip", "-c", "{}"},
                                 {"runuser", "-u", "video", "--", "gzip", "-c", "{}"}}) {
    EXPECT_TRUE(check_placeholder(command, "{}")) << ::testing::PrintToString(command);
  }
}

TEST(Placeholder, MustBeInAnArgument) {
  EXPECT_FALSE(check_placeholder({"rm", "%"}, "{}"));
  EXPECT_FALSE(check_placeholder({"{}"}, "{}"));
  EXPECT_FALSE(check_placeholder({"rm", "{}"}, ""));
}

TEST(Placeholder, IsRefusedInWhatSshGivesToAShell) {
  for (const CommandWords& command : std::vector<CommandWords>{
           {"ssh", "store", "rm", "-f", "{}"},
           {"/usr/bin/ssh", "-tp", "22", "store", "rm '{}'"},
           {"sshpass", "-e", "ssh", "store", "--", "{}"},
           {"ssh", "-oProxyCommand=nc {} 22", "store"},
           {"timeout", "9", "ssh", "store", "-l", "me", "sh", "-c", "rm $1", "sh", "{}"},
           {"ssh", "-o", "remotecommand=rm {}", "store"}}) {
    const Result<void> checked = check_placeholder(command, "{}");
    ASSERT_FALSE(checked) << ::testing::PrintToString(command);
    EXPECT_THAT(checked.error().message, ::testing::HasSubstr("${1@Q}"));
  }
  for (const CommandWords& command :
       std::vector<CommandWords>{{"ssh", "{}", "uptime"},
                                 {"ssh", "-i", "keys/{}", "-p22", "root@{}", "uptime"},
                                 {"rsync", "-e", "ssh", "in/", "{}"},
                                 {"bash", "-c", "ssh store rm \"${1@Q}\"", "bash", "{}"}}) {
    EXPECT_TRUE(check_placeholder(command, "{}")) << ::testing::PrintToString(command);
  }
}

TEST(Placeholder, BracesThatNothingReplacesAreRefused) {
  EXPECT_THAT(check_placeholder({"rm", "old/{}"}, std::nullopt).error().message,
              ::testing::HasSubstr("add -I {}"));
  EXPECT_THAT(check_placeholder({"cp", "{}", "{.}.bak"}, "{}").error().message,
              ::testing::HasSubstr("{.}"));
  EXPECT_FALSE(check_placeholder({"rm", "{/}"}, std::nullopt));
  EXPECT_TRUE(check_placeholder({"sh", "-c", "echo ${#}", "sh", "{}"}, "{}"));
  EXPECT_TRUE(check_placeholder({"curl", "-d", "{}", "ID"}, "ID"));
  EXPECT_TRUE(check_placeholder({"find", "-exec", "rm", "{}", "+"}, "@ID@"));
  EXPECT_FALSE(check_placeholder({"rm", "-f", "{}"}, "{]"));
  EXPECT_FALSE(check_placeholder({"echo", "%", "{.}.mp4"}, "%"));
  EXPECT_TRUE(check_placeholder({"sh", "-c", "echo {} > \"$CONCLAVE_TASK_ID\""}, std::nullopt));
}

}  // namespace
}  // namespace conclave::runner
