#include "conclave/client/core/failure_text.h"

#include <string>

#include <gtest/gtest.h>

namespace conclave::client {
namespace {

std::string without_connection(const std::string& cause) {
  return failure_text("a:1", "failed to connect to all addresses; last error: " + cause);
}

TEST(FailureText, SaysThatNoServerAnswersAndWhy) {
  for (const std::string address : {"ipv4:127.0.0.1:1: ", "ipv6:%5B::1%5D:1: ", ""}) {
    EXPECT_EQ(without_connection("UNKNOWN: " + address +
                                 "Failed to connect to remote host: Connection refused"),
              "no server answers at a:1: Connection refused");
  }
  EXPECT_EQ(without_connection("UNKNOWN: unix:/run/a: No such file or directory"),
            "no server answers at a:1: No such file or directory");
  EXPECT_EQ(failure_text("a:1",
                         "DNS resolution failed for a:1: C-ares status is not ARES_SUCCESS "
                         "qtype=A name=a is_balancer=0: Domain name not found"),
            "no server answers at a:1: its name cannot be resolved, Domain name not found");
  EXPECT_TRUE(tells_of_no_server("waiting: " + without_connection("UNKNOWN: Connection refused")));
}

TEST(FailureText, AServerThatAnswersIsNotCalledAbsent) {
  const std::string closed = without_connection("UNAVAILABLE: ipv4:127.0.0.1:1: Socket closed; x");
  EXPECT_EQ(closed, "cannot connect to a:1: Socket closed; x");
  EXPECT_FALSE(tells_of_no_server(closed));
  EXPECT_EQ(failure_text("a:1", "Socket closed"), "a:1: Socket closed");
}

}  // namespace
}  // namespace conclave::client
