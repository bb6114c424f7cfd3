#include <future>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/election/election.h"
#include "conclave/session/session_machine.h"

#include "tests/support/local_store.h"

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

}  // namespace
}  // namespace conclave
