#include "conclave/runner/hooks/machine_identity.h"

#include <gtest/gtest.h>

namespace conclave::runner {
namespace {

TEST(MachineIdentity, CoversOnlyProcessesThatCannotBeAliveUnseen) {
  const MachineIdentity here{.machine = "m", .has_card = true, .boot = "b", .network = "n"};
  EXPECT_TRUE(here.covers(here.encode()));
  EXPECT_TRUE(here.covers("m/earlier-boot/n"));
  EXPECT_FALSE(here.covers("m/b/other-namespace"));
  EXPECT_FALSE(here.covers("m2/b/n"));
  EXPECT_FALSE(here.covers(""));
  EXPECT_FALSE(MachineIdentity().covers(""));
  // Containers from one image look alike on every host.
  const MachineIdentity container{.machine = "m", .boot = "b", .network = "n"};
  EXPECT_FALSE(container.covers("m/other-boot/n"));
}

TEST(MachineIdentity, IsTheSameEachTime) {
  EXPECT_TRUE(
      MachineIdentity::of_this_process().covers(MachineIdentity::of_this_process().encode()));
}

}  // namespace
}  // namespace conclave::runner
