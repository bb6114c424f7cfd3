// Nothing stays of a transient semaphore, except the checkpoint of a run that has not finished.

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/store_calls.h"

#include "tests/support/forgetful_store.h"
#include "tests/unit/semaphore/semaphore_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

class TransientSemaphoreTest : public test::SemaphoreTest {
 protected:
  static Semaphore transient(Session& session, const std::string& name = "s") {
    return Semaphore(session, name, {.limit = test::limit_of(1).limit, .transient = true});
  }
  std::vector<std::string> names() { return Semaphore::names(store_).value(); }

  using End = std::function<void(const std::string& name, Session&, std::optional<Permit>&)>;
  const std::map<std::string, End> releases_{
      {"released", [](auto&, auto&, auto& permit) { EXPECT_TRUE(permit->release()); }},
      {"unused", [](auto&, auto&, auto& permit) { EXPECT_TRUE(permit->release_unused()); }}};
  const std::map<std::string, End> interruptions_{
      {"failed",
       [](auto&, auto&, auto& permit) { EXPECT_TRUE(permit->fail("bad") && permit->release()); }},
      {"dropped", [](auto&, auto&, auto& permit) { permit.reset(); }},
      {"closed", [](auto&, auto& session, auto&) { EXPECT_TRUE(session.close()); }},
      {"killed", [this](auto&, auto& session, auto&) { store_.expire(session.lease()); }},
      {"deleted",
       [this](auto&, auto&, auto& permit) {
         EXPECT_TRUE(session::commit(store_, {.success = {Delete{.key = permit->key()}}}));
       }},
      {"taken away", [this](auto& name, auto&, auto&) {
         EXPECT_TRUE(Semaphore::release_holder(store_, name, "job", {.force = true}));
       }}};
  const std::vector<std::string> none_;
};

TEST_F(TransientSemaphoreTest, AHolderWithoutACheckpointLeavesNoKeyHoweverItEnds) {
  for (const auto& ends : {releases_, interruptions_}) {
    for (const auto& [name, end] : ends) {
      Session session = open(store_);
      std::optional<Permit> permit =
          transient(session, name).acquire({.zone = "a", .id = "job"}).value();
      end(name, session, permit);
      EXPECT_EQ(names(), none_);
    }
  }
}

TEST_F(TransientSemaphoreTest, AReleaseRemovesTheCheckpoint) {
  for (const auto& [name, end] : releases_) {
    std::optional<Permit> permit = transient(session_, name).acquire({.id = "job"}).value();
    ASSERT_TRUE(permit->save_checkpoint("half"));
    end(name, session_, permit);
    EXPECT_EQ(names(), none_);
  }
}

TEST_F(TransientSemaphoreTest, ACheckpointOutlastsInterruptionsUntilARunFinishes) {
  for (const auto& [name, end] : interruptions_) {
    SCOPED_TRACE(name);
    for (const bool is_first : {true, false}) {
      Session session = open(store_);
      std::optional<Permit> permit = transient(session, name).acquire({.id = "job"}).value();
      EXPECT_EQ(permit->taken_up(), !is_first);
      EXPECT_TRUE(!is_first || permit->save_checkpoint("half"));
      end(name, session, permit);
    }
    EXPECT_TRUE(transient(session_, name).acquire({.id = "job"}).value().release_unused());
    Permit last = transient(session_, name).acquire({.id = "job"}).value();
    EXPECT_TRUE(last.taken_up());
    EXPECT_EQ(last.checkpoint().value(), "half");
    ASSERT_TRUE(last.release());
    EXPECT_EQ(names(), none_);
  }
}

TEST_F(TransientSemaphoreTest, AnOperatorRemovesTheCheckpointOfAChildProcess) {
  Session session = open(store_);
  const Permit permit = transient(session).acquire({.id = "a/job"}).value();
  const semaphore::Keys keys("s");
  ASSERT_TRUE(semaphore::write_checkpoint(permit.txn(), keys.checkpoint("a/job"), "half"));
  store_.expire(session.lease());
  EXPECT_EQ(keys_left(), (std::vector<std::string>{keys.checkpoint("a/job"), keys.run("a/job")}));
  ASSERT_TRUE(Semaphore::forget(store_, "s", "a/job"));
  EXPECT_EQ(names(), none_);
}

TEST_F(TransientSemaphoreTest, LeavesNoKeyWhenAWaiterGivesUp) {
  Permit holder = transient(session_).acquire({.id = "first"}).value();
  const Result<Permit> waiter = transient(session_).acquire(
      {.zone = "a", .id = "second", .deadline = store_.executor().now() + 20ms});
  EXPECT_FALSE(waiter);
  ASSERT_TRUE(holder.release());
  // The session may still be removing the waiter's keys.
  while (!names().empty()) std::this_thread::sleep_for(1ms);
}

TEST_F(TransientSemaphoreTest, LeavesNoKeyAfterALostAnswerAndACrash) {
  test::ForgetfulStore forgetful(store_);
  Session session = open(forgetful);
  forgetful.lose_answers(semaphore::Keys("s").holders);
  const Result<Permit> permit = transient(session).acquire({.id = "job"});
  ASSERT_TRUE(permit) << permit.error().message;
  store_.expire(session.lease());
  EXPECT_EQ(names(), none_);
}

// Release 0.5 leaves these keys when the holder of a transient semaphore dies.
TEST_F(TransientSemaphoreTest, ResumesAndFinishesARunLeftByAnOlderVersion) {
  const semaphore::Keys keys("s");
  ASSERT_TRUE(session::commit(
      store_, {.success = {Put{.key = keys.run("job"), .value = semaphore::Run{}.encode()},
                           Put{.key = keys.checkpoint("job"), .value = "half"}}}));
  Permit permit = transient(session_).acquire({.id = "job"}).value();
  EXPECT_TRUE(permit.taken_up());
  EXPECT_EQ(permit.checkpoint().value(), "half");
  ASSERT_TRUE(permit.release());
  EXPECT_EQ(names(), none_);
}

TEST_F(TransientSemaphoreTest, ALostHolderLeavesTheCheckpointOfItsSuccessorAlone) {
  Permit first = transient(session_).acquire({.id = "job"}).value();
  ASSERT_TRUE(first.save_checkpoint("first"));
  ASSERT_TRUE(session::commit(store_, {.success = {Delete{.key = first.key()}}}));
  Permit second = transient(session_).acquire({.id = "job"}).value();
  EXPECT_EQ(second.checkpoint().value(), "first");
  ASSERT_TRUE(second.save_checkpoint("second"));
  EXPECT_FALSE(first.release());
  EXPECT_EQ(second.checkpoint().value(), "second");
}

TEST_F(TransientSemaphoreTest, KeepsTheCheckpointOfADeadHolderWhenALimitIsStored) {
  ASSERT_TRUE(Semaphore::set_limit(store_, "s", {.total = {1}}));
  Session session = open(store_);
  Permit first = transient(session).acquire({.id = "job"}).value();
  ASSERT_TRUE(first.save_checkpoint("half"));
  store_.expire(session.lease());
  EXPECT_EQ(transient(session_).acquire({.id = "job"}).value().checkpoint().value(), "half");
}

}  // namespace
}  // namespace conclave
