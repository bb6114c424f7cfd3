// What a long-running program needs: its own signals, the state of its session, and a way back
// after a loss.

#include <atomic>
#include <csignal>
#include <future>
#include <thread>

#include <boost/asio/use_future.hpp>

#include "conclave/session/asio.h"

#include "manual_service.h"  // the example of docs/library.md; see CMakeLists.txt
#include "tests/support/signal_masks.h"
#include "tests/system/recipes/library_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using boost::asio::use_future;

using LongRunningTest = test::LibraryFixture;

ErrorReason reason_of(const std::optional<Error>& loss) {
  return loss ? loss->reason : ErrorReason::none;
}

TEST_F(LongRunningTest, NoThreadOfTheLibraryTakesASignal) {
  const auto all = handles("n");
  std::promise<bool> callback_blocks;
  CandidateOptions options;
  options.read_position = [] { return Result<std::int64_t>(1); };
  options.on_leader = [&](const Leadership&, const std::stop_token&) {
    callback_blocks.set_value(test::blocks_sigterm("/proc/thread-self"));
    return Result<void>();
  };
  options.failsafe_address = "127.0.0.1:" + std::to_string(test::free_port());
  const Candidate candidate = Candidate::start(*client_, "e", "me", options).value();
  EXPECT_FALSE(callback_blocks.get_future().get()) << "its programs could not be terminated";
  EXPECT_TRUE(test::wait_until([] { return test::other_threads_that_take_sigterm() == 0; }));
  EXPECT_FALSE(test::blocks_sigterm("/proc/thread-self"));
}

TEST_F(LongRunningTest, ASignalThatACallbackRaisesReachesTheProgram) {
  static std::atomic<int> received = 0;
  const auto before = std::signal(SIGUSR1, [](int) { ++received; });
  Session session = Session::open(*client_).value();
  const std::stop_callback on_lost(session.lost(), [] { std::raise(SIGUSR1); });
  ASSERT_TRUE(session.close());
  EXPECT_TRUE(test::wait_until([] { return received == 1; }));
  client_->async_get({.key = "k"}, {}, [](const auto&) { std::raise(SIGUSR1); });
  EXPECT_TRUE(test::wait_until([] { return received == 2; }));
  std::signal(SIGUSR1, before);
}

TEST_F(LongRunningTest, ASessionAndALockSayWhyTheyWereLost) {
  const auto all = handles("n");
  EXPECT_EQ(all->session.why_lost(), std::nullopt);
  ASSERT_TRUE(all->several.release());
  ASSERT_TRUE(other_->erase(all->lock.key()));
  ASSERT_TRUE(test::wait_until([&] { return !all->lock.valid(); }));
  EXPECT_EQ(all->lock.why_lost().value().code, Errc::not_held);
  EXPECT_EQ(all->permit.why_lost(), std::nullopt);
  ASSERT_TRUE(all->session.close());
  EXPECT_EQ(reason_of(all->session.why_lost()), ErrorReason::session_closed);
  EXPECT_EQ(reason_of(all->permit.why_lost()), ErrorReason::session_closed);
  EXPECT_EQ(all->several.why_lost(), std::nullopt);

  Session revoked = Session::open(*client_, {.ttl = 60s, .renew_interval = 50ms}).value();
  ASSERT_TRUE(other_->revoke(revoked.lease()));
  EXPECT_EQ(revoked.next_state(SessionState::safe).value(), SessionState::lost);
  ASSERT_TRUE(revoked.close());
  EXPECT_EQ(reason_of(revoked.why_lost()), ErrorReason::lease_gone);
  EXPECT_EQ(revoked.next_state(SessionState::lost).error().reason, ErrorReason::lease_gone);
}

TEST_F(LongRunningTest, ASessionReportsItsJeopardyAndItsRecovery) {
  const Session session = Session::open(*client_, {.ttl = 10s}).value();
  const Session doomed = Session::open(*client_, {.ttl = 2s}).value();
  auto worsened = async_next_state(session, SessionState::safe, use_future);
  cluster_->pause(0);
  EXPECT_EQ(session.next_state(SessionState::safe).value(), SessionState::jeopardy);
  EXPECT_EQ(worsened.get().value(), SessionState::jeopardy);
  EXPECT_EQ(reason_of(doomed.why_lost()), ErrorReason::renewal_overdue);
  auto recovered = async_next_state(session, SessionState::jeopardy, use_future);
  cluster_->resume(0);
  EXPECT_EQ(session.next_state(SessionState::jeopardy).value(), SessionState::safe);
  EXPECT_EQ(recovered.get().value(), SessionState::safe);
  auto ended = async_next_state(session, SessionState::safe, use_future);
  client_.reset();
  EXPECT_EQ(ended.get().value(), SessionState::lost);
}

TEST_F(LongRunningTest, ABlockedLoopEndsTermsAndWaitsWithTheirSession) {
  std::atomic<int> promotions = 0;
  std::atomic<int> demotions = 0;
  CandidateOptions options{.session = {.ttl = 2s}};
  options.on_leader = [&](const auto&, const auto&) { return ++promotions, Result<void>(); };
  options.on_demote = [&] { return ++demotions, Result<void>(); };
  const Candidate candidate = Candidate::start(*client_, "e", "me", options).value();
  ASSERT_TRUE(test::wait_until([&] { return candidate.leads(); }));
  Session session = Session::open(*client_, {.ttl = 2s}).value();
  {
    const test::BlockedLoop blocked(*client_);
    EXPECT_EQ(Mutex(session, "m").acquire().error().code, Errc::session_lost);
    EXPECT_EQ(reason_of(session.why_lost()), ErrorReason::loop_blocked);
    EXPECT_TRUE(test::wait_until([&] { return demotions == promotions; }));
  }
  EXPECT_TRUE(test::wait_until([&] { return candidate.leads(); }));
  EXPECT_EQ(promotions, demotions + 1);
}

TEST_F(LongRunningTest, AnInstanceRegistersAndWithdrawsWithoutAThread) {
  const auto instances = [this] {
    const Directory directory = Directory::open(*other_, {.service = "web"}).value();
    return directory.view()->service("web")->available().size();
  };
  Registry registry = Registry::open(*client_).value();
  Registration first = registry.announce({.service = "web", .id = "1", .address = "h:1"}).value();
  Registration second = registry.announce({.service = "web", .id = "2", .address = "h:2"}).value();
  EXPECT_TRUE(async_wait_registered(first, use_future).get());
  EXPECT_TRUE(async_wait_registered(second, use_future).get());
  EXPECT_EQ(instances(), 2U);
  EXPECT_TRUE(async_withdraw(first, use_future).get());
  EXPECT_EQ(instances(), 1U);
  EXPECT_EQ(async_wait_registered(first, use_future).get().error().code, Errc::not_held);

  cluster_->pause(0);
  ASSERT_TRUE(second.set_status(InstanceStatus::draining));
  std::stop_source stop;
  auto stopped = async_wait_registered(second, {.stop = stop.get_token()}, use_future);
  auto late = async_wait_registered(second, {.deadline = BootClock::now()}, use_future);
  auto confirmed = async_wait_registered(second, use_future);
  EXPECT_EQ(late.get().error().code, Errc::timed_out);
  stop.request_stop();
  EXPECT_EQ(stopped.get().error().code, Errc::cancelled);
  cluster_->resume(0);
  EXPECT_TRUE(confirmed.get());
  EXPECT_TRUE(async_close_registry(registry, use_future).get());
  EXPECT_EQ(second.state(), RegistrationState::withdrawn);
  EXPECT_TRUE(other_->leases().value().empty());
}

TEST_F(LongRunningTest, CampaignsGoOnAfterALastingSessionHasLostItsLease) {
  Session session = Session::open(*client_, {.ttl = 4s, .lasting = true}).value();
  Election first(session, "first");
  Election second(session, "second");
  const Leadership former_first = first.campaign("old").value();
  const Leadership former_second = second.campaign("old").value();
  auto campaigns = std::async(std::launch::async, [&] { return first.campaign("new"); });
  auto stands = std::async(std::launch::async, [&] { return second.stand("new"); });
  for (const char* name : {"first", "second"}) {
    EXPECT_TRUE(test::wait_until(
        [&] { return Election::list(*other_, name).value().contenders.size() == 2; }));
  }
  EXPECT_TRUE(other_->revoke(session.lease()));
  EXPECT_TRUE(campaigns.get().value().valid());
  EXPECT_TRUE(stands.get().value().valid());
  EXPECT_FALSE(former_first.valid() || former_second.valid());
}

TEST_F(LongRunningTest, DestroyingTheClientEndsTheWaitsOfALastingSession) {
  Session session = Session::open(*client_, {.ttl = 60s, .lasting = true}).value();
  Mutex mutex(session, "m");
  ASSERT_TRUE(other_->revoke(session.lease()));
  auto between_sessions = async_acquire(mutex, use_future);
  ASSERT_TRUE(test::wait_until([&] { return !other_->leases().value().empty(); }));
  auto just_begun = async_acquire(mutex, use_future);
  client_.reset();
  EXPECT_EQ(between_sessions.get().error().reason, ErrorReason::session_closed);
  EXPECT_EQ(just_begun.get().error().reason, ErrorReason::session_closed);
}

TEST_F(LongRunningTest, TheServiceOfTheManualRecoversFromEachLoss) {
  std::atomic<std::int64_t> fence = 0;
  const auto works_after = [&fence](const Contender& former) {
    return test::wait_until([&] { return fence > former.fence.revision; }, 60s);
  };
  const auto holder = [this] { return Mutex::list(*other_, "scheduler").value().contenders.at(0); };
  std::jthread service([&](const std::stop_token& stop) {
    const Error end = run_scheduler(*client_, stop, [&fence](Fence present) {
      fence = present.revision;
      std::this_thread::sleep_for(10ms);
    });
    EXPECT_EQ(end.code, Errc::cancelled) << end.message;
  });
  ASSERT_TRUE(test::wait_until([&] { return fence > 0; }));
  const Contender first = holder();
  ASSERT_TRUE(other_->erase(first.key));
  ASSERT_TRUE(works_after(first));
  const Contender second = holder();
  ASSERT_TRUE(other_->revoke(second.lease));
  EXPECT_TRUE(works_after(second));
  service = {};
  EXPECT_TRUE(other_->leases().value().empty());
}

}  // namespace
}  // namespace conclave
