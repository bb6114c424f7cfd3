#include "conclave/client/grpc/address_rotation.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/fake_executor.h"
#include "tests/support/process.h"

namespace conclave::client {
namespace {

TEST(AddressRotation, EachAddressGetsItsTurnHoweverTheNameServerOrdersThem) {
  EXPECT_EQ(address_in_turn({"10.0.0.1", "10.0.0.2", "::3"}, 3), "10.0.0.1");
  EXPECT_EQ(address_in_turn({"::3", "10.0.0.1", "10.0.0.2"}, 4), "10.0.0.2");
  EXPECT_EQ(address_in_turn({"10.0.0.2", "::3", "10.0.0.1"}, 5), "::3");
}

TEST(AddressRotation, ThereIsNoChoiceWithoutTwoUsableAddresses) {
  EXPECT_EQ(address_in_turn({}, 1), "");
  EXPECT_EQ(address_in_turn({"10.0.0.1"}, 1), "");
  EXPECT_EQ(address_in_turn({"10.0.0.1", "fe80::1%eth0"}, 1), "");
}

TEST(AddressRotation, AnswersEveryWaiterAndLeavesNoTimer) {
  test::FakeExecutor executor;
  AddressRotation rotation(executor, "127.0.0.1", std::chrono::hours(1), 0);
  std::optional<std::string> first;
  std::optional<std::string> second;
  rotation.next([&](const std::string& ip) { first = ip; });
  rotation.next([&](const std::string& ip) { second = ip; });
  EXPECT_TRUE(test::wait_until([&] {
    executor.advance(std::chrono::milliseconds(10));
    return first.has_value();
  }));
  EXPECT_EQ(first, "");
  EXPECT_EQ(second, "");
  EXPECT_EQ(executor.timers(), 0U);
}

}  // namespace
}  // namespace conclave::client
