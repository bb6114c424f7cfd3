#include "conclave/front/grpc/grpc_head.h"

#include <gtest/gtest.h>

namespace conclave::front {
namespace {

using std::chrono::microseconds;

TEST(GrpcTimeout, HasAUnit) {
  EXPECT_EQ(parse_timeout("2H"), std::chrono::hours(2));
  EXPECT_EQ(parse_timeout("3M"), std::chrono::minutes(3));
  EXPECT_EQ(parse_timeout("4S"), std::chrono::seconds(4));
  EXPECT_EQ(parse_timeout("50m"), std::chrono::milliseconds(50));
  EXPECT_EQ(parse_timeout("60u"), microseconds(60));
  EXPECT_EQ(parse_timeout("7001n"), microseconds(8)) << "rounded up";
  EXPECT_EQ(parse_timeout("99999999H"), microseconds(std::chrono::hours(99'999'999)));
}

TEST(GrpcTimeout, OtherwiseIsNone) {
  for (const char* value : {"", "5", "S", "5s", "-5S", "+5S", "5 S", "1.5S", "123456789S"}) {
    EXPECT_EQ(parse_timeout(value), std::nullopt) << value;
  }
}

}  // namespace
}  // namespace conclave::front
