#include "conclave/runner/permit/pin_keeper.h"

#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::runner {
namespace {

// `conclave checkpoint put` writes the file and then the store. The keeper may see the store's new
// checkpoint before the host has passed on the file's.
TEST(PinKeeper, WritesNoOlderCheckpointOverANewOne) {
  const semaphore::Keys keys("s");
  const HolderInfo process{.label = "work", .host = "a", .pid = 7};
  const semaphore::Holder holder{.key = keys.zone_holders("") + "a+1",
                                 .id = "a",
                                 .info = process,
                                 .pin = {.machine = "m", .token = "t"}};
  TxnResult stored{.revision = 9, .succeeded = true, .results = {}};
  for (const KeyValue& kv : std::vector<KeyValue>{
           {.key = keys.limit},
           {.key = keys.receipt("a", holder.pin)},
           {.key = keys.run("a"), .value = semaphore::Run{.info = process}.encode()},
           {.key = keys.checkpoint("a"), .mod_revision = 9},
           {.key = holder.key, .value = holder.encode()}}) {
    stored.results.emplace_back(GetResult{.kvs = {kv}});
  }
  PinKeeper keeper({.name = "s", .holder = holder}, process, "old", PinKeeper::Goal::keep, false);
  machine::Clocks clocks{Instant()};
  // Answers the pending read, and returns what the keeper then writes.
  const auto answer_read = [&] {
    keeper.on_txn(clocks, 0, stored);
    std::string written;
    for (const PinKeeper::Action& action : keeper.take_actions()) {
      const auto* sent = std::get_if<machine::SendTxn>(&action);
      const auto* put = sent != nullptr ? std::get_if<Put>(&sent->txn.success.front()) : nullptr;
      if (put != nullptr) written += put->value;
    }
    return written;
  };
  const auto poll = [&] {
    clocks.now = keeper.timer();
    keeper.on_timer(clocks);
    return answer_read();
  };
  keeper.start(clocks);
  ASSERT_EQ(answer_read(), "");
  ASSERT_EQ(poll(), "") << "the file of this poll has not been read yet";
  keeper.set_checkpoint(clocks.now, "new");
  EXPECT_EQ(poll(), "new");
}

}  // namespace
}  // namespace conclave::runner
