#include "conclave/os_upgrade/fleet.h"

#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace os_upgrade {
namespace {

using testing::HasSubstr;
using testing::SizeIs;

Fleet serving_fleet() {
  Fleet fleet;
  for (const auto& [name, host] : fleet.hosts()) fleet.hear(name, "serves");
  fleet.start_counting();
  return fleet;
}

std::set<std::string> all_but(const Fleet& fleet, const std::string& left_out) {
  std::set<std::string> names;
  for (const auto& [name, host] : fleet.hosts()) names.insert(name);
  names.erase(left_out);
  return names;
}

TEST(Fleet, KnowsItsRacks) {
  const Fleet fleet;
  EXPECT_THAT(fleet.hosts(), SizeIs(9));
  EXPECT_EQ(fleet.hosts().at("host-3").rack, "rack-1");
  EXPECT_EQ(fleet.hosts().at("host-4").rack, "rack-2");
  EXPECT_EQ(fleet.hosts().at("host-9").rack, "rack-3");
}

TEST(Fleet, FollowsAHostOverItsReboot) {
  Fleet fleet = serving_fleet();
  fleet.hear("host-7", "installs 8.2");
  fleet.goes_down("host-7");
  fleet.hear("host-7", "serves");
  EXPECT_EQ(fleet.count(Host::State::upgrades), 1) << "it still has its permit";
  fleet.is_done("host-7");
  EXPECT_EQ(fleet.count(Host::State::upgrades), 0);
  EXPECT_EQ(fleet.count(Host::State::upgraded), 1);
}

TEST(Fleet, AFailedHostCanInstallTheNextRelease) {
  Fleet fleet;
  fleet.hear("host-7", "installs 8.1");
  fleet.hear("host-7", "fails the self-test of 8.1");
  EXPECT_EQ(fleet.count(Host::State::failed), 1);
  fleet.hear("host-7", "installs 8.2");
  EXPECT_EQ(fleet.count(Host::State::failed), 0);
}

TEST(Fleet, AHostServesOnlyIfItRunsAndTheGatewayHasIt) {
  Fleet fleet = serving_fleet();
  fleet.gateway_sends_to(all_but(fleet, "host-2"));
  EXPECT_EQ(fleet.fewest_in_service(), 8);
  fleet.goes_down("host-2");
  EXPECT_EQ(fleet.fewest_in_service(), 8) << "a drained host counts once";
  fleet.goes_down("host-5");
  EXPECT_EQ(fleet.fewest_in_service(), 7) << "the gateway still has the dead host";
  for (const char* name : {"host-2", "host-5"}) fleet.hear(name, "serves");
  fleet.gateway_sends_to(all_but(fleet, ""));
  EXPECT_EQ(fleet.in_service(), 9);
  EXPECT_EQ(fleet.fewest_in_service(), 7);
}

TEST(Fleet, ThePictureFitsATerminal) {
  Fleet fleet = serving_fleet();
  fleet.is_done("host-1");
  fleet.hear("host-2", "fails the self-test of 8.1");
  fleet.gateway_sends_to(all_but(fleet, "host-2"));
  fleet.hear("host-3", "installs 8.2");
  fleet.goes_down("host-3");
  const std::vector<std::string> picture = fleet.picture();
  EXPECT_THAT(picture, SizeIs(5));
  EXPECT_THAT(picture.at(1), HasSubstr("# host-1 serves    ! host-2 drained   > host-3 down"));
  for (const std::string& line : picture) EXPECT_LT(line.size(), 80U) << line;
}

}  // namespace
}  // namespace os_upgrade
