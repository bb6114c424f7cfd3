// Users and rights as the command shows them.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "tests/system/cli/command_fixture.h"

namespace conclave::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// While a test runs, root has the password "r", and ann may use one lock with "secret".
class AccountsTest : public CommandTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(CommandTest::SetUp());
    if (IsSkipped()) return;
    succeed({"user", "add", "root:r"});
    succeed({"user", "add", "ann", "--new-user-password", "secret"});
    succeed({"role", "add", "deployer"});
    succeed({"role", "grant-permission", "deployer", "readwrite", name_ + "/", "--prefix"});
    succeed({"user", "grant-role", "ann", "deployer"});
    succeed({"auth", "enable"});
  }
  void TearDown() override {
    // A case that skips itself has been set up all the same.
    if (!server_) return;
    as_root({"user", "delete", "ann"});
    as_root({"role", "delete", "deployer"});
    EXPECT_EQ(as_root({"auth", "disable"}).status, 0);
    succeed({"user", "delete", "root"});
  }

  void succeed(const Words& words) {
    const Ended ended = run(words);
    ASSERT_EQ(ended.status, 0) << words[0] << " " << words[1] << ": " << ended.output;
  }
  Ended as(const std::string& user, Words words) {
    words.insert(words.begin(), {"--user", user});
    return run(std::move(words));
  }
  Ended as_root(Words words) { return as("root:r", std::move(words)); }
  // Runs the command without a terminal, and pipes the output of printf `format` to it.
  Ended piped(const std::string& format, Words words) {
    std::ofstream(file("piped")) << "#!/bin/sh\nprintf '" << format
                                 << "' | setsid -w " CONCLAVE_COMMAND " \"$@\"";
    std::filesystem::permissions(file("piped"), std::filesystem::perms::owner_all);
    Process& process = start(file("piped"), std::move(words));
    const int status = status_of(process);
    return {status, process.output()};
  }
};

TEST_F(AccountsTest, APasswordAfterTheNameMayHaveColons) {
  ASSERT_EQ(as_root({"user", "add", "bob:a:b"}).status, 0);
  EXPECT_EQ(as("bob:a:b", {"user", "get", "bob"}).status, 0);
  EXPECT_EQ(as("bob:a", {"user", "get", "bob"}).status, 1);
  EXPECT_EQ(as_root({"user", "delete", "bob"}).status, 0);
}

TEST_F(AccountsTest, ARecipeSaysWhichRightIsMissing) {
  EXPECT_EQ(as("ann:secret", {"lock", name_, "--", "sh", "-c", "exit 7"}).status, 7);
  const Ended refused = as("ann:secret", {"lock", "other", "--", "true"});
  EXPECT_NE(refused.status, 0);
  EXPECT_THAT(refused.output, HasSubstr("permission denied"));
  EXPECT_THAT(refused.output, HasSubstr("other/"));
  EXPECT_THAT(run({"get", "a"}).output, HasSubstr("user name is empty; authentication is on"));
  EXPECT_THAT(as("ann:wrong", {"get", "a"}).output, HasSubstr("invalid user ID or password"));
}

TEST_F(AccountsTest, APasswordComesFromAFile) {
  std::ofstream(file("password")) << "secret\r\n";
  EXPECT_EQ(as("ann", {"--password-file", file("password"), "get", name_ + "/a"}).status, 0);
  EXPECT_THAT(as("ann", {"--password-file", file("absent"), "get", "a"}).output,
              HasSubstr("--password-file: cannot read " + file("absent")));
}

TEST_F(AccountsTest, AFileThatSetsAPasswordAlsoLogsIn) {
  const auto set_password = [this](const std::string& bytes) {
    std::ofstream(file("password")) << bytes;
    // The shell gets "--endpoints" and its value first, and so needs a script of its own.
    std::ofstream(file("from-file"))
        << "#!/bin/sh\nexec " CONCLAVE_COMMAND " \"$@\" < " << file("password");
    std::filesystem::permissions(file("from-file"), std::filesystem::perms::owner_all);
    return status_of(start(file("from-file"),
                           {"--user", "root:r", "user", "passwd", "ann", "--interactive=false"}));
  };
  EXPECT_EQ(set_password("p\xe4ss\n"), 123) << "Latin-1";
  ASSERT_EQ(set_password("\xff\xfe\x0a\x4e\x0b\x4e"), 0) << "two Chinese letters in UTF-16";
  EXPECT_EQ(as("ann", {"--password-file", file("password"), "get", name_ + "/a"}).status, 0);
}

TEST_F(AccountsTest, ALoginTriesThePasswordWithoutItsLineEndAndThenAsGiven) {
  EXPECT_EQ(as("ann:secret\r", {"get", name_ + "/a"}).status, 0);
  EXPECT_EQ(piped("secret\\r\\n", {"--user", "ann", "get", name_ + "/a"}).status, 0);
  EXPECT_EQ(piped("secret\\n", {"--user", "ann", "user", "get", "ann", "--detail"}).status, 0)
      << "it asks only once";
  etcdctl({"--user", "root:r", "user", "add", "bo :old\r"});
  const Words show{"user", "get", "bo "};
  EXPECT_EQ(as("bo :old\r", show).status, 0);
  EXPECT_EQ(as("bo ", {"--password", "old\r", "user", "get", "bo "}).status, 0);
  EXPECT_EQ(piped("old\\r\\n", {"--user", "bo ", "--password-file=-", "user", "get", "bo "}).status,
            0);
  EXPECT_THAT(as("bo :old", show).output, HasSubstr("invalid user ID or password"));
  EXPECT_EQ(as_root({"user", "delete", "bo "}).status, 0);
}

TEST_F(AccountsTest, ACommandCanUseAPipedPasswordButItsEnvironmentLacksIt) {
  as_root({"role", "grant-permission", "deployer", "readwrite", "+sem/" + name_ + "/", "--prefix"});
  const Ended ended =
      piped("secret\\n",
            {"--user", "ann", "--password-file=-", "semaphore", name_, "--limit", "1", "--id", "a",
             "--", "sh", "-c", "env | grep ^CONCLAVE && " CONCLAVE_COMMAND " checkpoint put half"});
  EXPECT_EQ(ended.status, 0) << ended.output;
  EXPECT_THAT(ended.output, HasSubstr("CONCLAVE_USER=ann"));
  EXPECT_THAT(ended.output, Not(HasSubstr("secret")));
}

TEST_F(AccountsTest, ACommandThatChangesItsUserCanUseAPipedPassword) {
  if (::geteuid() != 0) GTEST_SKIP() << "only root can change its user";
  as_root({"role", "grant-permission", "deployer", "readwrite", "+sem/" + name_ + "/", "--prefix"});
  // The other user may have no access to the build's folder, so the program is opened before.
  const std::string script =
      "exec 9< " CONCLAVE_COMMAND
      "; setpriv --reuid 65534 --regid 65534 --clear-groups /proc/self/fd/9 checkpoint put half";
  const Ended ended = piped("secret\\n", {"--user", "ann", "--password-file=-", "semaphore", name_,
                                          "--limit", "1", "--id", "a", "--", "sh", "-c", script});
  EXPECT_EQ(ended.status, 0) << ended.output;
}

TEST_F(AccountsTest, AWaiterOutlastsAPasswordThatReachesItsFileLate) {
  std::ofstream(file("password")) << "wrong\n";
  const Words lock{
      "--password-file", file("password"), "lock", name_, "--ttl", "60s", "--", "true"};
  EXPECT_EQ(as("ann", lock).status, 1) << "a password that has never worked is not waited for";
  std::ofstream(file("password")) << "secret\n";
  const auto says = [](Process& process, const std::string& text) {
    return wait_until([&] { return process.output().find(text) != std::string::npos; });
  };
  Process& holder = conclave({"--user", "root:r", "lock", name_, "--", "sh", "-c",
                              "echo held; until [ -e " + file("end") + " ]; do sleep 0.1; done"});
  ASSERT_TRUE(says(holder, "held"));
  Words words{"--user", "ann"};
  words.insert(words.end(), lock.begin(), lock.end());
  Process& waiter = conclave(words);
  ASSERT_TRUE(says(waiter, "you are 2nd"));
  ASSERT_EQ(piped("second\\n", {"--user", "root:r", "user", "passwd", "ann", "--interactive=false"})
                .status,
            0);
  std::ofstream(file("end")) << "";
  ASSERT_TRUE(says(waiter, "refuses the login"));
  std::ofstream(file("password")) << "second\n";
  EXPECT_EQ(status_of(waiter), 0) << waiter.output();
}

TEST_F(AccountsTest, AHolderLogsInWithTheNewPasswordInItsFile) {
  std::ofstream(file("password")) << "secret\n";
  Process& holder = conclave({"--user", "ann", "--password-file", file("password"), "lock", name_,
                              "--ttl", "20s", "--", "sh", "-c",
                              "echo held; until [ -e " + file("end") + " ]; do sleep 0.1; done"});
  ASSERT_TRUE(wait_until([&] { return holder.output().find("held") != std::string::npos; }));
  std::ofstream(file("password")) << "second\n";
  ASSERT_EQ(piped("second\\n", {"--user", "root:r", "user", "passwd", "ann", "--interactive=false"})
                .status,
            0);
  std::ofstream(file("end")) << "";
  EXPECT_EQ(status_of(holder), 0) << holder.output();
  EXPECT_EQ(as_root({"get", name_ + "/", "--prefix"}).output, "") << "the release needs a login";
}

TEST_F(AccountsTest, NoProcessListShowsThePassword) {
  // Between the two stands the guardian.
  const Words show{"sh", "-c",
                   "for p in $PPID $(sed -n 's/^PPid:.//p' /proc/$PPID/status); do tr '\\0' ' ' < "
                   "/proc/$p/cmdline; done"};
  Words words{"lock", name_, "--"};
  words.insert(words.end(), show.begin(), show.end());
  const std::string shown = as("ann:secret", words).output;
  EXPECT_THAT(shown, HasSubstr("--user ann"));
  EXPECT_THAT(shown, Not(HasSubstr("secret")));
}

TEST_F(AccountsTest, EtcdctlSeesTheSameUsers) {
  EXPECT_EQ(etcdctl({"--user", "root:r", "user", "get", "ann", "--detail"}),
            as_root({"user", "get", "ann", "--detail"}).output);
  EXPECT_EQ(etcdctl({"--user", "root:r", "role", "get", "deployer"}),
            as_root({"role", "get", "deployer"}).output);
}

}  // namespace
}  // namespace conclave::test
