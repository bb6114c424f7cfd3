#include "conclave/cli/semaphore/semaphore_flags.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/cli/verbs/verb_table.h"
#include "conclave/runner/permit/checkpoint.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;
using runner::RunAccess;

class SemaphoreFlagsTest : public testing::Test {
 protected:
  Result<SemaphoreFlags> parse(std::vector<std::string> flags) {
    words_ = std::move(flags);
    words_.insert(words_.begin(), {"semaphore", "upgrades"});
    if (std::ranges::count(words_, "--set-limit") == 0) words_.insert(words_.end(), {"--", "true"});
    auto parsed = parse_arguments(
        words_, all_verbs(), [](const std::string&) -> std::optional<std::string> { return {}; });
    EXPECT_TRUE(parsed) << parsed.error().message;
    arguments_ = *std::move(parsed);
    return semaphore_flags(arguments_);
  }
  runner::LimitFields limit_of(std::vector<std::string> flags) {
    return parse(std::move(flags)).value().options.limit;
  }
  std::string disagreement(std::vector<std::string> flags) {
    const Result<void> good = limit_of(std::move(flags)).check_agreement("upgrades", stored_);
    return good ? "" : good.error().message;
  }

  std::vector<std::string> words_;
  Arguments arguments_;
  const SemaphoreLimit stored_{
      .total = {10, true}, .zone = Share{1}, .fleet = 60, .failure_budget = 2};
};

TEST_F(SemaphoreFlagsTest, NameThePermit) {
  const auto parsed =
      parse({"--weight", "2", "--zone", "r7", "--id", "web-1", "--durable", "--deadline", "1h"});
  ASSERT_TRUE(parsed) << parsed.error().message;
  const PermitOptions* options = &parsed->options.permit;
  EXPECT_EQ(options->weight, 2);
  EXPECT_EQ(options->zone, "r7");
  EXPECT_EQ(options->id, "web-1");
  EXPECT_TRUE(options->durable);
  EXPECT_EQ(options->hold_for, 1h);
  const auto error = [&](std::vector<std::string> flags) {
    return parse(std::move(flags)).error().message;
  };
  EXPECT_EQ(error({"--id", ""}), "id must not be empty") << "a variable that is not set";
  EXPECT_EQ(error({"--durable"}), "--durable needs an --id");
  EXPECT_EQ(error({"--deadline", "1h"}), "--deadline is for --durable permits only");
}

TEST_F(SemaphoreFlagsTest, ChangeOnlyTheFieldsThatAreNamed) {
  SemaphoreLimit expected = stored_;
  expected.total = {4};
  EXPECT_EQ(limit_of({"--set-limit", "4"}).applied_to(stored_).value(), expected);
  expected.zone.reset();
  expected.failure_budget = 0;
  EXPECT_EQ(limit_of({"--set-limit", "4", "--zone-limit", "none", "--failure-budget", "0"})
                .applied_to(stored_)
                .value(),
            expected);
  EXPECT_TRUE(limit_of({"--zone", "a"}).empty());
  EXPECT_FALSE(limit_of({"--failure-budget", "0"}).empty());
  EXPECT_EQ(parse({"--limit", "x"}).error().code, Errc::invalid_argument);
}

TEST_F(SemaphoreFlagsTest, TellHowADisagreementIsMended) {
  EXPECT_EQ(disagreement({}), "");
  EXPECT_EQ(disagreement({"--limit", "10%", "--fleet", "60"}), "");
  EXPECT_EQ(disagreement({"--limit", "6"}),
            "limit of upgrades is 10%, not 6: leave --limit out, or change it for all with: "
            "conclave semaphore upgrades --set-limit 6");
  EXPECT_EQ(
      disagreement({"--limit", "10%", "--zone-limit", "2"}),
      "zone limit of upgrades is 1, not 2: leave --zone-limit out, or change it for all with: "
      "conclave semaphore upgrades --set-limit 10% --zone-limit 2");
}

TEST(RunAccess, GoesThroughTheEnvironment) {
  std::map<std::string, std::string> variables;
  const auto environment = [&](const std::string& name) -> std::optional<std::string> {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  };
  EXPECT_EQ(RunAccess::from(environment).error().code, Errc::invalid_argument);
  const RunAccess access{.semaphore = "up grades",
                         .id = "web 1",
                         .guards = {Guard("+sem/up grades/h//web 1+7", Fence{41}),
                                    Guard("+sem/up grades/a/web 1/1f", Fence{40})}};
  for (auto& [name, value] : access.variables()) variables[name] = value;
  const auto read = RunAccess::from(environment);
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(read->semaphore, access.semaphore);
  EXPECT_EQ(read->id, access.id);
  ASSERT_EQ(read->guards.size(), 2U);
  EXPECT_EQ(read->guards[0].key(), access.guards[0].key());
  EXPECT_EQ(read->guards[1].fence(), (Fence{40}));
  variables["CONCLAVE_RUN_ID"] = "";
  EXPECT_NE(RunAccess::from(environment).error().message.find("--id"), std::string::npos);
  variables["CONCLAVE_PERMIT"] = "nonsense";
  EXPECT_NE(RunAccess::from(environment).error().message.find("CONCLAVE_PERMIT"),
            std::string::npos);
}

}  // namespace
}  // namespace conclave::cli
