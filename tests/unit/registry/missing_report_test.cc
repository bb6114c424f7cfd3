#include "conclave/registry/following/missing_report.h"

#include <string>

#include <gtest/gtest.h>

#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"

namespace conclave::registry {
namespace {

TEST(MissingKey, ALateReportNeverReplacesANewerOne) {
  const BridgeReport one{.missing = {{"web", {{"a", "10.0.0.1:80"}}}}};
  const BridgeReport other{.missing = {{"web", {{"b", "10.0.0.2:80"}}}}};
  test::LocalStore store;
  test::ForgetfulStore network(store);
  MissingKey key(network);
  ASSERT_TRUE(key.write(one, {}));
  network.delay_next(std::string(roots::kMissing));
  EXPECT_FALSE(key.write(other, {}));
  ASSERT_TRUE(key.write(one, {}));
  network.deliver_delayed();
  EXPECT_EQ(read_bridge_reports(store), one);
}

}  // namespace
}  // namespace conclave::registry
