#include <future>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/election/election.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/store_calls.h"

#include "tests/support/local_store.h"
#include "tests/support/process.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// The backup has both leases and no key, so the election looks vacant while its leader still runs.
TEST(Election, StandsOnALastingSessionOnlyAfterAPauseIfTheStoreWasRestored) {
  test::LocalStore store;
  Session other = Session::open(store).value();
  Session lasting = Session::open(store, {.ttl = 2s, .lasting = true}).value();
  store.back_up();
  const Leadership former = Election(other, "e").stand("former").value();
  auto next = std::async(std::launch::async, [&] { return Election(lasting, "e").stand("next"); });
  while (Election::list(store, "e").value().contenders.size() != 2) {
    std::this_thread::sleep_for(1ms);
  }
  const Instant restored_at = store.executor().now();
  store.restore();
  const Leadership term = next.get().value();
  EXPECT_GE(store.executor().now() - restored_at, session::requeue_delay(2s));
  EXPECT_TRUE(term.valid());
  EXPECT_FALSE(former.valid());
}

TEST(Election, ATermThatEndsDuringAnOutageLeavesNoKeyOnItsSession) {
  test::LocalStore store;
  Session session = Session::open(store, {.ttl = 10min}).value();
  const auto keys = [&] {
    return session::read(store, {.key = "+", .range_end = "z"}).value().kvs.size();
  };
  Leadership term = Election(session, "e").stand("me").value();
  ASSERT_TRUE(term.publish("working"));
  ASSERT_TRUE(test::wait_until([&] { return keys() == 4; }));
  store.set_away(true);
  EXPECT_FALSE(term.resign(1min));
  store.set_away(false);
  EXPECT_TRUE(test::wait_until([&] { return keys() == 0; }));
}

}  // namespace
}  // namespace conclave
