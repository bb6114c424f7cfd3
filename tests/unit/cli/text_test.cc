#include "conclave/cli/format/text.h"

#include <array>
#include <cstdint>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/cli/format/json_value.h"
#include "conclave/cli/turns/queue_text.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

TEST(Text, GoQuoted) {
  EXPECT_EQ(go_quoted("a\"\\\n\t\x01\x7f"), R"("a\"\\\n\t\x01\x7f")");
  EXPECT_EQ(go_quoted("h\xc3\xa9\xc3"), "\"h\xc3\xa9\\xc3\"");
}

TEST(Json, EscapesAsGoDoes) {
  EXPECT_EQ(Json("a\"\\\n\x01<&>").text(), R"("a\"\\\n\u0001\u003c\u0026\u003e")");
  EXPECT_EQ(Json("\b\f\\b\\\f").text(), R"("\u0008\u000c\\b\\\u000c")");
  EXPECT_EQ(Json("\xff").text(), "\"\\ufffd\"");
  EXPECT_EQ(Json("\xe0\x80\x80").text(), "\"\\ufffd\\ufffd\\ufffd\"");
  EXPECT_EQ(Json("\xef\xbf\xbd"
                 "s\xef\xbf")
                .text(),
            "\"\xef\xbf\xbd"
            "s\\ufffd\\ufffd\"");
}

TEST(Json, KeepsTheOrderOfMembersAndAllBitsOfNumbers) {
  Json out = Json::object().add("z", UINT64_MAX).add("\xfe", INT64_MIN).add("\xff", true);
  out.add("null", Json()).add("none", Json::array()).add("empty", Json::object());
  EXPECT_EQ(out.add("a", Json::array(std::array{1, 2})).line(),
            R"({"z":18446744073709551615,"\ufffd":-9223372036854775808,"\ufffd":true,)"
            R"("null":null,"none":[],"empty":{},"a":[1,2]})"
            "\n");
}

TEST(Text, HumanSize) {
  EXPECT_EQ(human_size(9), "9 B");
  EXPECT_EQ(human_size(999), "999 B");
  EXPECT_EQ(human_size(1500), "1.5 kB");
  EXPECT_EQ(human_size(20480), "20 kB");
  EXPECT_EQ(human_size(24576), "25 kB");
  EXPECT_EQ(human_size(2'147'483'648), "2.1 GB");
}

TEST(Text, GoDuration) {
  EXPECT_EQ(go_duration(0ns), "0s");
  EXPECT_EQ(go_duration(17ns), "17ns");
  EXPECT_EQ(go_duration(1500ns), "1.5µs");
  EXPECT_EQ(go_duration(1679708ns), "1.679708ms");
  EXPECT_EQ(go_duration(2s), "2s");
}

TEST(QueueText, Ages) {
  EXPECT_EQ(age_text(59'999ms), "59 s");
  EXPECT_EQ(age_text(3min), "3 min");
  EXPECT_EQ(age_text(26h), "1 d");
  EXPECT_EQ(age_text(2h), "2 h");
}

Contender contender(int position, const char* label) {
  Contender one;
  one.position = position;
  one.key = "deploy/1f";
  one.fence = {.revision = 40 + position};
  one.lease = 0x1f;
  one.ours = true;
  one.info = HolderInfo{.label = label, .host = "web-3", .pid = 4711};
  one.age = 3min;
  return one;
}

TEST(QueueText, WaitingLine) {
  WaitStatus status;
  status.position = 2;
  status.holder = contender(1, "rollout");
  EXPECT_EQ(runner::waiting_text("deploy", status),
            "waiting for deploy: held by web-3:4711 (rollout), 3 min; you are 2nd");
  status.position = 13;
  status.holder->info.reset();
  status.holder->age.reset();
  EXPECT_EQ(runner::waiting_text("deploy", status),
            "waiting for deploy: held by lease 1f; you are 13th");
  status.holder.reset();
  status.position = 3;
  EXPECT_EQ(runner::waiting_text("deploy", status), "waiting for deploy: you are 3rd");
}

// A candidate's value is shown, because it is the address of the leader.
TEST(QueueText, ACandidateIsKnownByItsValue) {
  Contender leader = contender(1, "");
  leader.info.reset();
  leader.age.reset();
  leader.value = "10.0.0.7:8080";
  EXPECT_EQ(runner::waiting_text("master", {.position = 2, .holder = leader}),
            "waiting for master: held by 10.0.0.7:8080; you are 2nd");
  leader.value = std::string(79, 'x') + "\xc3\xa9";
  EXPECT_EQ(contender_text(leader), std::string(79, 'x') + "…");
}

TEST(QueueText, TheLeaderForPrograms) {
  EXPECT_EQ(leader_json("master", std::nullopt), "{\"name\":\"master\",\"leader\":null}\n");
  const Leader leader{.key = "master/1f",
                      .value = "10.0.0.7:8080",
                      .fence = {.revision = 41},
                      .lease = 0x1f,
                      .mod_revision = 43};
  EXPECT_EQ(leader_json("master", leader),
            R"({"name":"master","leader":{"value":"10.0.0.7:8080","key":"master/1f","fence":41,)"
            R"("lease":"000000000000001f","mod_revision":43}})"
            "\n");
}

TEST(QueueText, ALabelDoesNotSteerTheTerminal) {
  EXPECT_EQ(contender_text(contender(1, "\x1b[2Jx")), "web-3:4711 (?[2Jx)");
}

TEST(QueueText, ListForPeopleAndPrograms) {
  QueueState queue;
  EXPECT_EQ(queue_text("deploy", queue), "deploy: free\n");
  queue.revision = 50;
  queue.contenders = {contender(1, "rollout"), contender(2, "")};
  EXPECT_EQ(queue_text("deploy", queue),
            "deploy: held, 1 waiting\n"
            "  1st  holds    web-3:4711 (rollout)  3 min   fence 41  deploy/1f\n"
            "  2nd  waits    web-3:4711            3 min   fence 42  deploy/1f\n");
  EXPECT_EQ(
      queue_json("deploy", queue),
      R"({"name":"deploy","revision":50,"contenders":[{"position":1,"key":"deploy/1f",)"
      R"("fence":41,"lease":"000000000000001f","host":"web-3","pid":4711,"label":"rollout",)"
      R"("age_ms":180000},{"position":2,"key":"deploy/1f","fence":42,"lease":"000000000000001f",)"
      R"("host":"web-3","pid":4711,"label":"","age_ms":180000}],"strays":[]})"
      "\n");
}

TEST(QueueText, AKeyWithoutALeaseIsNamedWithTheWayOut) {
  QueueState queue;
  queue.strays = {"deploy/state"};
  const std::string line =
      "  deploy/state is not a holder or waiter: it has no lease. etcdctl and Go wait for it for "
      "ever; free "
      "them with: conclave del deploy/state";
  EXPECT_EQ(queue_text("deploy", queue), "deploy: free\n" + line + "\n");
  EXPECT_EQ(queue_json("deploy", queue),
            R"({"name":"deploy","revision":0,"contenders":[],"strays":["deploy/state"]})"
            "\n");
  queue.strays = {"+sem/deploy/limit"};
  EXPECT_THAT(queue_text("+sem/deploy", queue), testing::Not(testing::HasSubstr("conclave del")));
  queue.strays = {"deploy/state"};
  WaitStatus status;
  status.position = 3;
  status.strays = queue.strays;
  EXPECT_EQ(runner::waiting_text("deploy", status), "waiting for deploy: you are 3rd\n" + line);
}

}  // namespace
}  // namespace conclave::cli
