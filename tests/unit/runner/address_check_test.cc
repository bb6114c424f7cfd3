#include "conclave/runner/health/address_check.h"

#include <cerrno>
#include <initializer_list>

#include <gtest/gtest.h>

namespace conclave::runner {
namespace {

using PortVerdict = UnreachedPort::Verdict;

PortVerdict verdict_after(std::initializer_list<int> errors, const PortFacts& facts) {
  UnreachedPort port;
  PortVerdict last = PortVerdict::down;
  for (const int error : errors) last = port.judge(error, facts);
  return last;
}

TEST(UnreachedPort, AUdpSocketServesOnlyItsOwnAddress) {
  const auto with = [](const char* ip, const char* bound) {
    return verdict_after({ECONNREFUSED}, {.ips = {ip}, .is_own = true, .udp = {bound}});
  };
  for (const char* bound : {"10.0.0.1", "0.0.0.0", "::"})
    EXPECT_EQ(with("10.0.0.1", bound), PortVerdict::up) << bound;
  for (const char* bound : {"10.0.0.3", "127.0.0.1", "fd00::1"})
    EXPECT_EQ(with("10.0.0.1", bound), PortVerdict::down) << bound;
  EXPECT_EQ(with("fd00::1", "0.0.0.0"), PortVerdict::down);
}

TEST(UnreachedPort, AGatewaysSocketsDoNotServeAnotherMachine) {
  EXPECT_EQ(verdict_after({ECONNREFUSED}, {.ips = {"10.0.0.2"}, .udp = {"10.0.0.1"}}),
            PortVerdict::down);
  EXPECT_EQ(verdict_after({ECONNREFUSED}, {.ips = {"10.0.0.2"}, .tcp = {"::"}, .udp = {"::"}}),
            PortVerdict::down);
}

TEST(UnreachedPort, AServerBehindNatIsUpWhileItHasItsPort) {
  const auto silence = {ETIMEDOUT, ETIMEDOUT, ETIMEDOUT};
  const PortFacts served{.ips = {"192.0.2.1"}, .tcp = {"10.0.0.1"}};
  EXPECT_EQ(verdict_after(silence, served), PortVerdict::presumed_up);
  EXPECT_EQ(verdict_after(silence, {.ips = served.ips, .udp = {"10.0.0.1"}}),
            PortVerdict::presumed_up);
  EXPECT_EQ(verdict_after({ECONNREFUSED}, {.ips = served.ips, .udp = {"0.0.0.0"}}),
            PortVerdict::presumed_up);
  EXPECT_EQ(verdict_after(silence, {.ips = served.ips}), PortVerdict::down);
  EXPECT_EQ(verdict_after(silence, {.ips = served.ips, .tcp = {"127.0.0.1"}}), PortVerdict::down);
}

TEST(UnreachedPort, OnlyUnbrokenSilenceOfAForeignAddressMeansNat) {
  PortFacts served{.ips = {"10.0.0.2"}, .tcp = {"0.0.0.0"}};
  EXPECT_EQ(verdict_after({ETIMEDOUT, ETIMEDOUT, EHOSTUNREACH, ETIMEDOUT}, served),
            PortVerdict::down);
  EXPECT_EQ(verdict_after({ECONNREFUSED, ETIMEDOUT, ETIMEDOUT, ETIMEDOUT}, served),
            PortVerdict::down);
  served.is_own = true;
  EXPECT_EQ(verdict_after({ETIMEDOUT, ETIMEDOUT, ETIMEDOUT}, served), PortVerdict::down);
}

}  // namespace
}  // namespace conclave::runner
