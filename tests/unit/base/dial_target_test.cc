#include "conclave/base/os/dial_target.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "tests/support/process.h"

namespace conclave {
namespace {

TEST(DialTarget, EachAddressGetsItsTurnHoweverTheNameServerOrdersThem) {
  EXPECT_EQ(address_in_turn({"10.0.0.1", "10.0.0.2", "::3"}, 3), "10.0.0.1");
  EXPECT_EQ(address_in_turn({"::3", "10.0.0.1", "10.0.0.2"}, 4), "10.0.0.2");
  EXPECT_EQ(address_in_turn({"10.0.0.2", "::3", "10.0.0.1"}, 5), "::3");
}

TEST(DialTarget, ThereIsNoChoiceWithoutTwoUsableAddresses) {
  EXPECT_EQ(address_in_turn({}, 1), "");
  EXPECT_EQ(address_in_turn({"10.0.0.1"}, 1), "");
  EXPECT_EQ(address_in_turn({"10.0.0.1", "fe80::1%eth0"}, 1), "");
}

TEST(DialTarget, LooksUpTheAddressesOfANameOnly) {
  DialTarget address("127.0.0.1", 1);
  address.refresh({}, /*needs_ips=*/true);
  EXPECT_FALSE(address.is_looking_up());
  DialTarget name("localhost", 1);
  name.refresh({}, /*needs_ips=*/true);
  EXPECT_TRUE(test::wait_until(
      [&] { return name.get().has_value() && std::ranges::contains(name.ips(), "127.0.0.1"); }));
}

}  // namespace
}  // namespace conclave
