#include "conclave/cli/turns/holding.h"

#include <chrono>

#include <gtest/gtest.h>

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

TEST(Holding, ACommandWaitsUntilTheLeaseIsRenewedOrLost) {
  std::stop_source lost;
  const std::stop_source stop;
  int asked = 0;
  Holding holding;
  holding.lost = lost.get_token();
  holding.valid_until = [&] { return BootClock::now() + (++asked < 3 ? 1s : 10s); };
  EXPECT_TRUE(can_start_command(holding, 10s, stop.get_token()));
  EXPECT_EQ(asked, 3) << "a tenth of the TTL is too little to begin with";
  holding.valid_until = [&] {
    lost.request_stop();
    return BootClock::now();
  };
  EXPECT_FALSE(can_start_command(holding, 10s, stop.get_token()));
}

}  // namespace
}  // namespace conclave::cli
