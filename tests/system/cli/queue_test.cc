// How scripts and operators list holders, leaders and waiters, and act on them.

#include <csignal>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using nlohmann::json;
using test::CommandTest;
using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;
using ::testing::Not;

class QueueTest : public CommandTest {
 protected:
  json in_json(Words words) {
    words.insert(words.end(), {"-w", "json"});
    const std::string text = run(std::move(words)).output;
    json out = json::parse(text, nullptr, /*allow_exceptions=*/false);
    EXPECT_FALSE(out.is_discarded()) << text;
    return out;
  }
  json contenders() { return in_json({"lock", "--list", name_})["contenders"]; }
};

TEST_F(QueueTest, ATokenHoldsSeveralLocksUntilItIsUsed) {
  const std::string other = name_ + "-b";
  const std::string token =
      in_json({"lock", name_, "--also", other, "--detach", "--ttl", "30m"})["token"];
  const Words read{"lock", other, "--shared", "--timeout", "0", "--", "true"};
  EXPECT_EQ(run(read).status, 120);
  EXPECT_EQ(run({"lock", name_, "--downgrade", token}).status, 0);
  EXPECT_EQ(run(read).status, 0);
  EXPECT_THAT(run({"lock", "--list"}).output, HasSubstr(other + ": held shared by 1"));
  EXPECT_EQ(run({"lock", name_, "--renew", token}).status, 0);
  EXPECT_EQ(run({"unlock", name_, token}).status, 0);
  EXPECT_EQ(run({"unlock", name_, token}).status, 121);
  EXPECT_EQ(run({"lock", name_, "--detach"}).status, 123);
  EXPECT_EQ(run({"lock", name_, "--also", "", "--", "true"}).status, 123);
}

TEST_F(QueueTest, ATokenReleasesWhatABreakHasLeftOfItsLocks) {
  const std::string other = name_ + "-b";
  const std::string token =
      in_json({"lock", name_, "--also", other, "--detach", "--ttl", "30m"})["token"];
  const std::size_t dash = token.find('-');
  ASSERT_EQ(run({"lock", name_, "--break", token.substr(0, dash)}).status, 0);
  const Words take{"lock", other, "--timeout", "0", "--", "true"};
  EXPECT_EQ(run({"unlock", name_ + "-typo", token}).status, 121);
  EXPECT_EQ(run({"unlock", name_, "9" + token}).status, 121);
  EXPECT_EQ(run(take).status, 120);
  EXPECT_EQ(run({"unlock", name_, token}).status, 121);
  EXPECT_EQ(run(take).status, 0);
}

TEST_F(QueueTest, AReaderIsToldOfTheWriterInItsWay) {
  const std::string other = name_ + "-b";
  ASSERT_EQ(run({"lock", name_, "--shared", "--detach", "--ttl", "30m"}).status, 0);
  ASSERT_EQ(run({"lock", other, "--detach", "--ttl", "30m"}).status, 0);
  EXPECT_THAT(run({"lock", name_, "--also", other, "--shared", "--timeout", "0"}).output,
              HasSubstr("the lock " + other + " is held by"));
}

TEST_F(QueueTest, ATakenLockHasItsHolderNamedAndAStatusOfChoice) {
  Process& holder = lock({"--label", "rollout"}, {});
  ASSERT_TRUE(wait_until([&] { return has_contender("(rollout)"); }));
  const std::string pid = std::to_string(holder.pid());
  for (const char* timeout : {"0", "200ms"}) {
    const Ended taken = run({"lock", name_, "--timeout", timeout, "-E", "0", "--", "false"});
    EXPECT_EQ(taken.status, 0);
    EXPECT_THAT(taken.output, HasSubstr("the lock " + name_ + " is held by "));
    EXPECT_THAT(taken.output, HasSubstr(":" + pid + " (rollout)"));
    const Ended quiet = run({"lock", name_, "--timeout", timeout, "--quiet", "--", "false"});
    EXPECT_EQ(quiet.status, 120);
    EXPECT_EQ(quiet.output, "");
  }
  EXPECT_EQ(run({"elect", name_, "me", "--timeout=0", "-q", "-E", "75", "--", "false"}).status, 75);
  EXPECT_EQ(run({"lock", name_, "-E", "256", "--", "false"}).status, 123);
  // An unreachable store must not be reported as a taken lock.
  const Ended away = run({"lock", name_, "--timeout=0", "-q", "-E", "0", "--command-timeout=300ms",
                          "--endpoints=127.0.0.1:1", "--", "false"});
  EXPECT_EQ(away.status, 122);
  EXPECT_THAT(away.output, Not(HasSubstr("held by")));
  holder.kill(SIGINT);
  EXPECT_EQ(status_of(holder), 0);
}

TEST_F(QueueTest, OnlyTheHolderThatWasSeenIsBroken) {
  Process& first = lock({"--label", "first"}, {"sleep", "1000"});
  ASSERT_TRUE(wait_until([&] { return has_contender("(first)"); }));
  Process& second = lock({"--label", "second"}, {"sleep", "1000"});
  ASSERT_TRUE(wait_until([&] { return has_contender("(second)"); }));
  const std::string fence = contenders()[0]["fence"].dump();
  const Ended broken = run({"lock", "--break", fence, name_});
  EXPECT_EQ(broken.status, 0) << broken.output;
  EXPECT_THAT(broken.output, HasSubstr("(first), fence " + fence));
  EXPECT_EQ(status_of(first), 121);
  const Ended again = run({"lock", "--break", fence, name_});
  EXPECT_EQ(again.status, 1);
  EXPECT_THAT(again.output, HasSubstr("(second)"));
  ASSERT_EQ(contenders().size(), 1U);
  EXPECT_EQ(contenders()[0]["label"], "second");
  second.kill(SIGTERM);
  EXPECT_EQ(status_of(second), 128 + SIGTERM);
}

TEST_F(QueueTest, AnElectionTellsWhoLeads) {
  const Ended nobody = run({"elect", "--leader", name_});
  EXPECT_EQ(nobody.status, 1);
  EXPECT_THAT(nobody.output, HasSubstr("nobody leads " + name_));
  Process& leader = conclave({"elect", name_, "10.0.0.7:80"});
  ASSERT_TRUE(wait_until([&] { return run({"elect", "--leader", name_}).status == 0; }));
  EXPECT_EQ(run({"elect", "--leader", name_}).output, "10.0.0.7:80\n");
  const json seen = in_json({"elect", "--leader", name_})["leader"];
  EXPECT_EQ(seen["value"], "10.0.0.7:80");
  Process& candidate = conclave({"elect", name_, "10.0.0.8:80"});
  EXPECT_TRUE(wait_until([&] {
    return candidate.output().find("held by 10.0.0.7:80; you are 2nd") != std::string::npos;
  })) << candidate.output();
  EXPECT_THAT(run({"elect", "--list", name_}).output, HasSubstr("waits    10.0.0.8:80"));
  EXPECT_EQ(run({"elect", "--list", name_, "me"}).status, 123);
  // The printed lease id can be used as it is, even after a JSON parser has read it.
  EXPECT_EQ(run({"lease", "revoke", seen["lease"]}).status, 0);
  EXPECT_NE(status_of(leader), 0);
  EXPECT_TRUE(wait_until([&] {
    return run({"elect", "--leader", name_}).output == "10.0.0.8:80\n";
  }));
}

TEST_F(QueueTest, ALeaseSurvivesAReaderOfJson) {
  const std::string lease = in_json({"lease", "grant", "60"})["ID_hex"];
  ASSERT_EQ(run({"put", name_, "x", "--lease", lease}).status, 0);
  EXPECT_EQ(in_json({"get", name_})["kvs"][0]["lease_hex"], lease);
  EXPECT_EQ(in_json({"lease", "timetolive", lease})["id_hex"], lease);
  EXPECT_THAT(in_json({"lease", "list"})["leases"].dump(), HasSubstr(lease));
  EXPECT_EQ(run({"lease", "revoke", lease}).status, 0);
  EXPECT_EQ(run({"get", name_}).output, "");
}

}  // namespace
}  // namespace conclave
