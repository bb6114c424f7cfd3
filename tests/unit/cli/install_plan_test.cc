#include "conclave/setup/install_plan.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "conclave/setup/restore_plan.h"

namespace conclave::setup {
namespace {

struct InstallPlanTest : testing::Test {
  InstallPlanTest() { authority.certificate = *self_signed_authority(authority.key); }

  Result<std::vector<Change>> plan(Bundle::Kind kind, const std::string& name,
                                   bool is_forced = false) const {
    Bundle bundle{kind, name, *Site::of({"a=10.0.0.1"}), authority.certificate};
    std::vector<std::string> hosts;
    if (kind == Bundle::Kind::member) hosts.push_back(bundle.host());
    bundle.own = *issue(authority, bundle.common_name(), hosts, 1, {});
    return plan_install(bundle, machine, is_forced);
  }
  std::string refusal(Bundle::Kind kind, const std::string& name, bool is_forced = false) const {
    const auto changes = plan(kind, name, is_forced);
    return changes ? "" : changes.error().message;
  }

  KeyPair authority{.key = new_key()};
  HostFacts machine{
      .now = std::time(nullptr), .host_name = "App.example.com", .has_member_address = true};
};

TEST_F(InstallPlanTest, NamesAWrongClock) {
  for (const int skew_s : {-7200, 200'000}) {
    machine.now = std::time(nullptr) + skew_s;
    EXPECT_NE(refusal(Bundle::Kind::client, "app", true).find("clock"), std::string::npos);
  }
}

TEST_F(InstallPlanTest, NeverDisplacesAStoreThatMayHaveData) {
  for (const auto store :
       {HostFacts::Store::used, HostFacts::Store::unknown, HostFacts::Store::stopped}) {
    machine.store = store;
    EXPECT_TRUE(refusal(Bundle::Kind::member, "a", true).starts_with("the store in"));
    EXPECT_TRUE(refusal(Bundle::Kind::client, "app").starts_with("this machine has a store"));
    EXPECT_EQ(refusal(Bundle::Kind::client, "app", true), "");
    EXPECT_EQ(refusal(Bundle::Kind::member, "a").find("it is stopped") != std::string::npos,
              store == HostFacts::Store::stopped);
  }
}

TEST_F(InstallPlanTest, MovesAnUnusedStoreBeforeItWritesTheSettings) {
  machine.store = HostFacts::Store::unused;
  const auto is_move = [](const Change& one) { return std::holds_alternative<MoveFile>(one); };
  const std::vector<Change> first = *plan(Bundle::Kind::member, "a");
  EXPECT_EQ(std::ranges::count_if(first, is_move), 1);

  machine.authority = authority.certificate;
  machine.server_settings =
      with_settings(std::get<WriteFile>(first.back()).text, {{"CONCLAVE_CORS", "edited"}});
  const std::vector<Change> renewal = *plan(Bundle::Kind::member, "a");
  EXPECT_EQ(std::ranges::count_if(renewal, is_move), 0);
  EXPECT_EQ(std::get<WriteFile>(renewal.back()).text, machine.server_settings);
}

TEST_F(InstallPlanTest, ARenewalAddsTheSettingsForAnEmptyStartAndKeepsThoseThatAreThere) {
  const auto installed = [this] {
    return std::get<WriteFile>(plan(Bundle::Kind::member, "a")->back()).text;
  };
  const std::string first = installed();
  for (const auto& [state, auth] : {std::pair("", ""), {"existing", "true"}, {"new", "false"}}) {
    machine.server_settings = with_settings(
        first, {{"CONCLAVE_INITIAL_CLUSTER_STATE", state}, {"CONCLAVE_INITIAL_AUTH", auth}});
    Settings renewed = settings_in(installed());
    EXPECT_EQ(renewed["CONCLAVE_INITIAL_CLUSTER_STATE"], *state == '\0' ? "auto" : state);
    EXPECT_EQ(renewed["CONCLAVE_INITIAL_AUTH"], *auth == '\0' ? "true" : auth);
  }
}

TEST_F(InstallPlanTest, LeavesARunningServerAlone) {
  machine.has_systemctl = machine.has_server_user = true;
  const auto is_program = [](const Change& one) { return std::holds_alternative<RunProgram>(one); };
  const std::vector<Change> first = *plan(Bundle::Kind::member, "a");
  EXPECT_EQ(std::ranges::count_if(first, is_program), 3);

  machine.server_settings = std::get<WriteFile>(first.at(first.size() - 4)).text;
  machine.is_server_enabled = machine.is_server_running = true;
  EXPECT_EQ(std::ranges::count_if(*plan(Bundle::Kind::member, "a"), is_program), 0);
}

TEST(ServerStartTest, ClearsTheStartLimitOfSystemdFirstAndPrintsNothingForThat) {
  std::vector<Change> changes;
  add_server_start(changes, {.has_systemctl = true, .is_server_enabled = true}, false);
  ASSERT_EQ(changes.size(), 2U);
  const auto& reset = std::get<RunProgram>(changes[0]);
  EXPECT_TRUE(reset.words.back().starts_with("systemctl reset-failed conclaved"));
  EXPECT_TRUE(reset.is_quiet);
  EXPECT_EQ(std::get<RunProgram>(changes[1]).words.at(1), "start");
}

TEST(RestoreTimeTest, RefusesAnIdThatIsOldOrAhead) {
  const RestoreTarget target{.host = {.now = 1'800'000'000}};
  const auto plan_at = [&](std::time_t offset_s, bool is_unfinished = false) {
    const std::string id = restore_id(target.host.now + offset_s, {}, target);
    return plan_restore(id, target, {.marked_id = is_unfinished ? id : ""}, true).has_value();
  };
  EXPECT_TRUE(plan_at(-3000));
  EXPECT_FALSE(plan_at(-4000));
  EXPECT_TRUE(plan_at(-4000, /*is_unfinished=*/true));
  EXPECT_FALSE(plan_at(400));
}

TEST(RestoreTimeTest, AMemberTakesTheIdThatItOffersWhateverAClockHasLeftBehind) {
  constexpr std::time_t kNow = 1'800'000'000;
  const RestoreTarget target{.host = {.now = kNow}};
  for (const std::time_t ahead_s : {-7200, 0, 1, 299, 300, 301, 7200}) {
    const std::string earlier = std::to_string(kNow + ahead_s) + "-0";
    for (const RestoreFacts& facts :
         {RestoreFacts{.marked_id = earlier}, RestoreFacts{.recorded_id = earlier},
          RestoreFacts{.forced_at = kNow + ahead_s}}) {
      const std::time_t time = std::max(kNow, earliest_id_time(facts, kNow));
      const std::string id = restore_id(time, {}, target);
      EXPECT_TRUE(plan_restore(id, target, facts, true).has_value()) << ahead_s;
      // Only --force lets fences fall.
      EXPECT_EQ(plan_restore(id, target, facts, false).has_value(), time > kNow + ahead_s);
      EXPECT_EQ(time > kNow + ahead_s, ahead_s < 300) << ahead_s;
    }
  }
}

TEST(SettingsFileTest, TreatsAValueOfSeveralLinesAsOneSetting) {
  for (const std::string value : {"\"x,\nB=y\"", "'x,\n\nB=y'", "x,\\\nB=y", "\"x,\\\nB=y\""}) {
    const std::string text = "# it's a comment\nA=" + value + "\nC=1\n";
    EXPECT_EQ(settings_in(text).size(), 2U) << text;
    EXPECT_TRUE(settings_in(text)["A"].ends_with("B=y")) << text;
    EXPECT_EQ(with_settings(text, settings_in(text)), text);
    EXPECT_EQ(with_settings(text, {{"A", "new"}}), "# it's a comment\nA=new\nC=1\n");
    EXPECT_EQ(with_settings(text, {{"B", "new"}}), text + "B=new\n");
    EXPECT_EQ(settings_in(with_settings(text, {{"A", ""}})), (Settings{{"C", "1"}})) << text;
  }
  // A forgotten quote does not swallow the settings below it.
  EXPECT_EQ(with_settings("A=\"x\nB=\"y\"\n", {{"A", "new"}}), "A=new\nB=\"y\"\n");
}

TEST_F(InstallPlanTest, RefusesAnotherMachinesBundle) {
  machine.has_member_address = false;
  EXPECT_TRUE(refusal(Bundle::Kind::member, "a").starts_with("it is for the machine 10.0.0.1"));
  EXPECT_TRUE(refusal(Bundle::Kind::client, "db").starts_with("it is for the machine db"));
  EXPECT_EQ(refusal(Bundle::Kind::client, "app"), "");
  machine.unit_settings = "CONCLAVE_ENDPOINTS=\"10.9.9.9:2379\"\n";
  EXPECT_TRUE(refusal(Bundle::Kind::client, "app").starts_with("this machine uses the cluster"));
}

}  // namespace
}  // namespace conclave::setup
