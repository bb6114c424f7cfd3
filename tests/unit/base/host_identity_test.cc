#include "conclave/base/os/host_identity.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace conclave {
namespace {

// Whether a process in another boot or network namespace covers one that had the links `before`.
bool covers_after_boot(const std::string& id, const std::vector<NetworkLink>& before,
                       const std::vector<NetworkLink>& now) {
  return MachineIdentity::of(id, "second", now)
      .covers(MachineIdentity::of(id, "first", before).encode());
}

TEST(MachineIdentity, RecognizesAMachineAfterAReboot) {
  const NetworkLink card{.address = "card-1", .is_card = true};
  EXPECT_TRUE(covers_after_boot("id", {card}, {card}));
  EXPECT_TRUE(covers_after_boot("", {card}, {card}));
  EXPECT_TRUE(covers_after_boot("id", {card, {.address = "bridge"}}, {card}));
  // A container that boots a whole system.
  EXPECT_TRUE(covers_after_boot("id", {{.address = "veth-1"}}, {{.address = "veth-1"}}));
}

TEST(MachineIdentity, DoesNotCoverAProcessThatMayBeAliveUnseen) {
  const NetworkLink card{.address = "card-1", .is_card = true};
  const NetworkLink card_of_copy{.address = "card-2", .is_card = true};
  const NetworkLink veth{.address = "veth-1"};
  EXPECT_FALSE(covers_after_boot("id", {card, veth}, {card_of_copy, veth}));
  EXPECT_FALSE(covers_after_boot("id", {veth}, {{.address = "veth-2"}}));
  EXPECT_FALSE(covers_after_boot("id", {}, {}));
  // Containers from one image look alike on every host.
  const NetworkLink derived{.address = "veth-1", .is_derived = true};
  EXPECT_FALSE(covers_after_boot("id", {derived}, {derived}));
  EXPECT_FALSE(covers_after_boot("", {veth}, {veth}));

  const MachineIdentity here = MachineIdentity::of("id", "boot", {card});
  EXPECT_FALSE(here.covers(MachineIdentity::of("other", "boot", {card}).encode()));
  // A copy of a running virtual machine has the same boot.
  EXPECT_FALSE(here.covers(MachineIdentity::of("id", "boot", {card_of_copy}).encode()));
  EXPECT_FALSE(here.covers(""));
  EXPECT_FALSE(MachineIdentity().covers(""));
}

TEST(MachineIdentity, NeedsNoAddressWithinOneBoot) {
  EXPECT_TRUE(
      MachineIdentity::of("", "boot", {}).covers(MachineIdentity::of("", "boot", {}).encode()));
}

TEST(MachineIdentity, IsTheSameEachTime) {
  EXPECT_TRUE(
      MachineIdentity::of_this_process().covers(MachineIdentity::of_this_process().encode()));
}

}  // namespace
}  // namespace conclave
