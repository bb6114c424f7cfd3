#include "conclave/runner/rollout/registry_survey.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/session/store_calls.h"

#include "tests/support/local_store.h"

namespace conclave::runner {
namespace {

class RegistrySurveyTest : public testing::Test {
 protected:
  void announce(const std::string& instance, const std::string& host) {
    const Put put{"+svc/" + instance + "/instance", "address=" + host + ":80\n"};
    ASSERT_TRUE(session::commit(store_, {.success = {put}}));
  }
  rollout::GroupSurvey survey() {
    rollout::GroupSurvey found;
    EXPECT_TRUE(surveyor_.survey(store_, host_, /*is_poll=*/false, found));
    return found;
  }

  test::LocalStore store_;
  const RolloutHostOptions host_{.rollout = "up",
                                 .request = {.id = "h", .drain_host = "192.0.2.1"}};
  RegistrySurveyor surveyor_;
};

TEST_F(RegistrySurveyTest, FindsOnlyTheServicesOfTheMachine) {
  announce("web/own", "192.0.2.1");
  announce("web/other", "192.0.2.2");
  announce("api/other", "192.0.2.2");
  const rollout::GroupSurvey found = survey();
  EXPECT_EQ(found.own_services, std::vector<std::string>{"web"});
  ASSERT_EQ(found.services.size(), 1U);
  EXPECT_EQ(found.services.front().name, "web");
}

TEST_F(RegistrySurveyTest, SeesAnInstanceThatHasJoinedASmallRegistrySinceTheScan) {
  ASSERT_TRUE(surveyor_.scan(store_, host_));
  announce("web/own", "192.0.2.1");
  EXPECT_EQ(survey().own_services, std::vector<std::string>{"web"});
}

}  // namespace
}  // namespace conclave::runner
