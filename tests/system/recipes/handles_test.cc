// What all public calls have in common: the loop thread, the order of destruction, and timeouts.

#include "tests/system/recipes/handles.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <mutex>
#include <utility>
#include <vector>

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>

#include "conclave/client/txn.h"
#include "conclave/lock/detached_lock.h"
#include "conclave/lock/lock_list.h"
#include "conclave/registry/host_override.h"
#include "conclave/rollout/rollout.h"
#include "conclave/session/asio.h"

#include "tests/support/test_namespace.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
namespace asio = boost::asio;
using asio::use_awaitable;
using std::chrono::milliseconds;

class HandlesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const std::string binary = test::etcd_binary(CONCLAVE_PEERS_DIR);
    if (binary.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    cluster_ = std::make_unique<test::EtcdCluster>(binary, 1);
    test::prepare_test_namespace(cluster_->endpoints());
    client_ = connect();
    ASSERT_TRUE(test::wait_until([&] { return client_->get("ready").has_value(); }));
  }

  std::unique_ptr<Client> connect(ClientOptions options = {}) const {
    options = test::client_options(cluster_->endpoints(), std::move(options));
    return std::make_unique<Client>(Client::connect(std::move(options)).value());
  }
  std::unique_ptr<test::Handles> handles(Client& client) const {
    return std::make_unique<test::Handles>(client, "n", directory_.path() / "copy");
  }
  bool comes_to_have_no_lease() const {
    return test::wait_until([this] { return client_->leases().value().empty(); });
  }

  // A plain task, which no handler has preceded.
  static void on_loop_thread(Client& client, const std::function<void()>& code) {
    const auto done = std::make_shared<std::promise<void>>();
    client.store().executor().post([&code, done] {
      code();
      done->set_value();
    });
    ASSERT_EQ(done->get_future().wait_for(60s), std::future_status::ready) << "the loop is frozen";
  }

  test::TempDir directory_;
  std::unique_ptr<test::EtcdCluster> cluster_;
  std::unique_ptr<Client> client_;
};

// Gives the code of an error whose reason is would_deadlock.
template <class T>
std::optional<Errc> deadlock_code(const Result<T>& result) {
  if (result || result.error().reason != ErrorReason::would_deadlock) return std::nullopt;
  return result.error().code;
}
#define EXPECT_REFUSED(...) EXPECT_EQ(deadlock_code((__VA_ARGS__)), Errc::invalid_argument)
#define EXPECT_IN_BACKGROUND(...) EXPECT_EQ(deadlock_code((__VA_ARGS__)), Errc::unknown_outcome)

void expect_client_to_refuse(Client& client, test::Handles& all) {
  EXPECT_REFUSED(client.get("k"));
  EXPECT_REFUSED(client.put("k", "v"));
  EXPECT_REFUSED(client.erase("k"));
  EXPECT_REFUSED(client.txn().commit());
  EXPECT_REFUSED(client.compact(1));
  EXPECT_REFUSED(client.grant(1s));
  EXPECT_REFUSED(client.revoke(1));
  EXPECT_REFUSED(client.renew(1));
  EXPECT_REFUSED(client.lease_info(1));
  EXPECT_REFUSED(client.leases());
  const std::string& endpoint = client.options().endpoints.front();
  EXPECT_REFUSED(RawClient(client).call("/m", "", CallKind::read));
  EXPECT_REFUSED(RawClient(client).call_at(endpoint, "/m", "", CallKind::read));
  EXPECT_REFUSED(RawClient(client).open("/m"));
  EXPECT_REFUSED(RawClient(client).open_at(endpoint, "/m"));
  EXPECT_REFUSED(all.watcher.next());
  EXPECT_REFUSED(all.stream.next());
  EXPECT_EQ(all.watcher.next({}, 0ms).error().code, Errc::timed_out);
  EXPECT_REFUSED(Session::open(client));
}

void expect_locks_and_elections_to_refuse(Client& client, test::Handles& all) {
  Mutex mutex(all.session, "m");
  EXPECT_REFUSED(mutex.acquire());
  EXPECT_REFUSED(mutex.try_acquire());
  EXPECT_REFUSED(mutex.try_acquire_for(1h));
  EXPECT_THROW(mutex.lock(), Failure);
  EXPECT_REFUSED(Mutex::list(client, "m"));
  EXPECT_REFUSED(Mutex::break_holder(client, "m", Fence{1}));
  EXPECT_REFUSED(SharedMutex(all.session, "m").acquire_shared());
  EXPECT_REFUSED(MultiMutex(all.session, {"m", "o"}).acquire());
  EXPECT_REFUSED(DetachedLock::acquire(all.session, "m", {.ttl = 1h}));
  EXPECT_REFUSED(list_locks(client));
  EXPECT_REFUSED(all.lock.txn().commit());
  EXPECT_REFUSED(all.writer.downgrade());
  Election election(all.session, "e");
  EXPECT_REFUSED(election.campaign("me"));
  EXPECT_REFUSED(election.try_campaign("me"));
  EXPECT_REFUSED(election.stand("me"));
  EXPECT_REFUSED(election.run("me", nullptr));
  EXPECT_REFUSED(Election::leader(client, "e"));
  EXPECT_REFUSED(Election::status(client, "e"));
  EXPECT_REFUSED(Election::list_all(client));
  EXPECT_REFUSED(Election::hand_over(client, "e", "other"));
  EXPECT_REFUSED(all.term.proclaim("new"));
  EXPECT_REFUSED(all.ranked_term.hand_over("other"));
  EXPECT_REFUSED(all.observer.next());
  EXPECT_EQ(all.observer.next({}, Instant::min()).error().code, Errc::timed_out);
}

void expect_permits_and_rollouts_to_refuse(Client& client, test::Handles& all) {
  EXPECT_REFUSED(Semaphore(all.session, "n").acquire());
  EXPECT_REFUSED(Semaphore(all.session, "n").try_acquire());
  EXPECT_REFUSED(Semaphore::names(client));
  EXPECT_REFUSED(Semaphore::status(client, "n"));
  EXPECT_REFUSED(Semaphore::set_limit(client, "n", {.total = {2}}));
  EXPECT_REFUSED(Semaphore::freeze(client, "n", "why"));
  EXPECT_REFUSED(Semaphore::unfreeze(client, "n"));
  EXPECT_REFUSED(Semaphore::release_holder(client, "n", "me"));
  EXPECT_REFUSED(Semaphore::forget(client, "n", "me"));
  EXPECT_REFUSED(all.permit.checkpoint());
  EXPECT_REFUSED(all.permit.save_checkpoint("half"));
  EXPECT_REFUSED(all.permit.fail("why"));
  const Rollout rollout(client, "r");
  EXPECT_REFUSED(rollout.acquire({.id = "me"}));
  EXPECT_REFUSED(rollout.try_acquire({.id = "me"}));
  EXPECT_REFUSED(rollout.release("me"));
  EXPECT_REFUSED(rollout.status());
  EXPECT_REFUSED(rollout.terms());
  EXPECT_REFUSED(rollout.order({}));
  EXPECT_REFUSED(rollout.count_overdue());
  EXPECT_REFUSED(rollout.watch(nullptr, {}));
  EXPECT_REFUSED(Rollout::names(client));
}

void expect_the_rest_to_refuse(Client& client, test::Handles& all) {
  EXPECT_REFUSED(Once(all.session, "j", {.every = 1h}).begin());
  EXPECT_REFUSED(Once::list(client));
  EXPECT_REFUSED(all.run.finish(0));
  const InstanceOverride down{.status = InstanceStatus::down};
  EXPECT_REFUSED(Registry::decide(client, "n", "1", down));
  EXPECT_REFUSED(Registry::undecide(client, "n", "1"));
  EXPECT_REFUSED(decide_host(client, "h", down));
  EXPECT_REFUSED(undecide_host(client, "h"));
  EXPECT_TRUE(all.registration.wait());
  EXPECT_TRUE(all.registration.set_status(InstanceStatus::draining));
  EXPECT_REFUSED(all.registration.wait());
  EXPECT_REFUSED(Directory::open(client));
  EXPECT_REFUSED(all.directory.next(all.directory.view()));
  EXPECT_TRUE(all.directory.next(nullptr));
  EXPECT_REFUSED(all.member.next(all.member.shards()));
}

TEST_F(HandlesTest, NoCallWaitsOnTheLoopThread) {
  const auto all = handles(*client_);
  on_loop_thread(*client_, [&] {
    expect_client_to_refuse(*client_, *all);
    expect_locks_and_elections_to_refuse(*client_, *all);
    expect_permits_and_rollouts_to_refuse(*client_, *all);
    expect_the_rest_to_refuse(*client_, *all);
    EXPECT_IN_BACKGROUND(all->lock.release());
    EXPECT_IN_BACKGROUND(all->writer.release());
    EXPECT_IN_BACKGROUND(all->several.release());
    EXPECT_IN_BACKGROUND(all->term.resign());
    EXPECT_IN_BACKGROUND(all->ranked_term.resign());
    EXPECT_IN_BACKGROUND(all->permit.release());
    EXPECT_IN_BACKGROUND(all->member.leave());
    EXPECT_IN_BACKGROUND(all->registration.withdraw());
    EXPECT_IN_BACKGROUND(all->registry.close());
    EXPECT_IN_BACKGROUND(all->candidate.close());
  });
  for (const std::string name : {"n-lock", "n-shared", "n-b", "n-term", "n-ranked"}) {
    EXPECT_TRUE(Mutex(all->session, name).try_acquire_for(30s)) << name;
  }
  on_loop_thread(*client_, [&] { EXPECT_IN_BACKGROUND(all->session.close()); });
  EXPECT_TRUE(comes_to_have_no_lease());
}

TEST_F(HandlesTest, HandlesDestroyedOnTheLoopThreadLeaveNoLease) {
  auto all = handles(*client_);
  on_loop_thread(*client_, [&] { all.reset(); });
  EXPECT_TRUE(comes_to_have_no_lease());
}

TEST_F(HandlesTest, ALockMayBeDestroyedByItsOwnLostCallback) {
  Session session = Session::open(*client_).value();
  std::optional<Lock> lock = Mutex(session, "n").acquire().value();
  std::atomic<bool> is_destroyed = false;
  const std::stop_callback on_lost(lock->lost(), [&] {
    lock.reset();
    is_destroyed = true;
  });
  ASSERT_TRUE(client_->erase(lock->key()));
  ASSERT_TRUE(test::wait_until([&] { return is_destroyed.load(); }));
  EXPECT_TRUE(Mutex(session, "n").try_acquire());
}

TEST_F(HandlesTest, ACandidateMayBeClosedByItsOwnCallback) {
  std::promise<Candidate*> started;
  std::atomic<bool> is_demoted = false;
  CandidateOptions options;
  options.on_leader = [&](const Leadership&, const std::stop_token&) -> Result<void> {
    EXPECT_IN_BACKGROUND(started.get_future().get()->close());
    return {};
  };
  options.on_demote = [&]() -> Result<void> {
    is_demoted = true;
    return {};
  };
  Candidate candidate = Candidate::start(*client_, "n", "me", options).value();
  started.set_value(&candidate);
  EXPECT_TRUE(test::wait_until([&] { return is_demoted.load(); }));
  EXPECT_TRUE(candidate.close());
}

TEST_F(HandlesTest, HandlesThatOutliveTheirClientReportALoss) {
  auto client = connect();
  const auto all = handles(*client);
  using End = std::optional<Errc>;  // empty: a success
  std::vector<End> ends;
  const auto note = [&ends](const auto& end) { ends.push_back(end ? End() : end.error().code); };
  Mutex(all->session, "n-lock").async_acquire({}, note);
  all->observer.async_next({}, note);
  all->lock.async_lost({}, note);
  on_loop_thread(*client, [] {});
  client.reset();
  std::ranges::sort(ends);
  EXPECT_EQ(ends, (std::vector<End>{std::nullopt, Errc::cancelled, Errc::session_lost}));
  EXPECT_TRUE(all->session.lost().stop_requested());
  EXPECT_TRUE(all->lock.lost().stop_requested());
  EXPECT_FALSE(all->permit.valid());
  EXPECT_FALSE(all->candidate.leads());
  EXPECT_EQ(all->lock.txn().commit().error().code, Errc::invalid_argument);
  EXPECT_EQ(all->watcher.next().error().code, Errc::invalid_argument);
}

TEST_F(HandlesTest, CandidatesThatOutliveTheirClientLeakNoMemory) {
  auto client = connect();
  auto all = handles(*client);
  const std::weak_ptr<void> memory = client->store().executor().keep_in_memory();
  auto captured = std::make_shared<int>();
  const std::weak_ptr<int> callback = captured;
  CandidateOptions options;
  options.on_demote = [captured = std::move(captured)] { return Result<void>(); };
  {
    const Candidate candidate = Candidate::start(*client, "e", "me", std::move(options)).value();
    ASSERT_TRUE(test::wait_until([&] { return candidate.leads(); }));
    client.reset();
  }
  all.reset();
  EXPECT_TRUE(test::wait_until([&] { return callback.expired() && memory.expired(); }));
}

TEST_F(HandlesTest, AClientMayBeDestroyedOnItsOwnThread) {
  auto client = connect();
  const auto all = handles(*client);
  on_loop_thread(*client, [&] { client.reset(); });
  EXPECT_TRUE(test::wait_until([&] { return all->lock.lost().stop_requested(); }));
}

// Holds a lock, and waits for it again.
asio::awaitable<void> hold_and_wait(asio::io_context& io, Session& session,
                                    std::shared_ptr<int> /*frame*/) {
  Mutex mutex(session, "n" + std::to_string(session.lease()));
  const Result<Lock> lock = co_await async_acquire(mutex, use_awaitable);
  EXPECT_TRUE(lock);
  asio::post(io, [&io] { io.stop(); });
  static_cast<void>(co_await async_acquire(mutex, use_awaitable));
  ADD_FAILURE() << "the coroutine was resumed";
}

TEST_F(HandlesTest, AStoppedIoContextAClientAndASessionMayBeDestroyedInAnyOrder) {
  std::string order = "cis";
  do {
    auto io = std::make_unique<asio::io_context>();
    auto client = connect();
    auto session = std::make_unique<Session>(Session::open(*client).value());
    const auto frame = std::make_shared<int>();
    asio::co_spawn(*io, hold_and_wait(*io, *session, frame), asio::detached);
    async_lost(*session, asio::bind_executor(asio::make_strand(*io), [frame](const auto&) {}));
    io->run();
    for (const char next : order) {
      if (next == 'c') client.reset();
      if (next == 'i') io.reset();
      if (next == 's') session.reset();
    }
    EXPECT_EQ(frame.use_count(), 1) << order;
  } while (std::ranges::next_permutation(order).found);
}

asio::awaitable<void> use_a_lock(Client& client, bool& finished) {
  const SessionOptions options;
  Result<Session> session = co_await async_open_session(client, options, use_awaitable);
  Mutex mutex(session.value(), "n");
  Result<Lock> lock = co_await async_acquire(mutex, use_awaitable);
  const Put put{.key = "k", .value = "plain"};
  const Result<PutResult> written = co_await async_put(client, put, use_awaitable);
  const GuardedTxn guarded = lock.value().txn().then(Put{.key = "k", .value = "guarded"});
  const Result<TxnResult> committed = co_await async_commit(guarded, use_awaitable);
  EXPECT_GT(committed.value().revision, written.value().revision);
  const Get get{.key = "k"};
  const Result<GetResult> read = co_await async_get(client, get, use_awaitable);
  EXPECT_EQ(read.value().kvs.at(0).value, "guarded");
  const AsyncOptions briefly{.deadline = BootClock::now()};
  const Result<void> kept = co_await async_lost(*lock, briefly, use_awaitable);
  EXPECT_EQ(kept.error().code, Errc::timed_out);
  const TxnBuilder breaking = client.txn().then(Delete{.key = lock->key()});
  const Result<TxnResult> broken = co_await async_commit(breaking, use_awaitable);
  const Result<void> lost = co_await async_lost(*lock, use_awaitable);
  const Result<TxnResult> late = co_await async_commit(guarded, use_awaitable);
  EXPECT_EQ(late.error().code, Errc::not_held);
  const Result<void> closed = co_await async_close(*session, use_awaitable);
  const Result<void> ended = co_await async_lost(*session, use_awaitable);
  finished = broken && lost && closed && ended;
}

TEST_F(HandlesTest, ACoroutineOpensWritesReadsAndLearnsOfALoss) {
  asio::io_context io;
  bool finished = false;
  asio::co_spawn(io, use_a_lock(*client_, finished), asio::detached);
  io.run();
  EXPECT_TRUE(finished);
}

TEST_F(HandlesTest, AStopRequestOrAReleaseEndsAnAsyncWait) {
  Session session = Session::open(*client_).value();
  Lock lock = Mutex(session, "n").acquire().value();
  auto lost = async_lost(lock, asio::use_future);
  ASSERT_TRUE(lock.release());
  EXPECT_EQ(lost.get().error().code, Errc::cancelled);
  cluster_->kill(0);
  std::stop_source stop;
  const CallOptions call{.timeout = milliseconds::max(), .stop = stop.get_token()};
  auto put = async_put(*client_, Put{.key = "k"}, call, asio::use_future);
  auto opened = async_open_session(*client_, {.open_timeout = milliseconds::max()},
                                   {.stop = call.stop}, asio::use_future);
  auto get =
      async_get(*client_, Get{.key = "k"}, {.timeout = milliseconds::max()}, asio::use_future);
  on_loop_thread(*client_, [] {});
  stop.request_stop();
  EXPECT_EQ(put.get().error().code, Errc::unknown_outcome);
  EXPECT_EQ(opened.get().error().code, Errc::cancelled);
  client_.reset();
  EXPECT_EQ(get.get().error().code, Errc::cancelled);
}

TEST_F(HandlesTest, TheLargestTimeoutMeansNoLimit) {
  constexpr milliseconds kMax = milliseconds::max();
  constexpr auto kMaxHours = std::chrono::hours::max();
  const auto client = connect({.dial_timeout = kMax, .request_timeout = kMax});
  const auto all = handles(*client);
  EXPECT_TRUE(client->renew(all->session.lease(), {.timeout = kMax}));
  client->async_put({.key = "n"}, {}, [](const auto&) {});
  EXPECT_TRUE(all->watcher.next({}, kMax));
  EXPECT_TRUE(all->lock.txn().commit(kMax));
  EXPECT_TRUE(async_commit(all->lock.txn(), {.deadline = Instant::max()}, asio::use_future).get());
  EXPECT_TRUE(Directory::open(*client, {.open_timeout = kMax, .keep_for = kMax}));
  Session other = Session::open(*client, {.open_timeout = kMax, .close_timeout = kMax}).value();
  const std::string token = DetachedLock::acquire(other, "d", {.ttl = 1h}).value().token;
  EXPECT_TRUE(DetachedLock::renew(*client, "d", token, kMax));
  EXPECT_TRUE(DetachedLock::release(*client, "d", token, kMaxHours));
  auto waiter = std::async(std::launch::async, [&other] {
    Mutex mutex(other, "n-lock");
    const std::unique_lock held(mutex, std::chrono::sys_seconds::max());
    return held.owns_lock();
  });
  EXPECT_TRUE(
      test::wait_until([&] { return Mutex::list(*client, "n-lock")->contenders.size() == 2; }));
  EXPECT_TRUE(all->lock.release(kMax));
  EXPECT_TRUE(waiter.get());
  EXPECT_TRUE(other.close());
  EXPECT_TRUE(all->writer.downgrade(kMax));
  EXPECT_TRUE(all->writer.release(kMaxHours));
  EXPECT_TRUE(all->several.release(Duration::max()));
  EXPECT_TRUE(all->term.resign(kMax));
  EXPECT_TRUE(all->ranked_term.resign(kMax));
  EXPECT_TRUE(all->permit.release(kMax));
  EXPECT_TRUE(all->run.finish(0, kMax));
  EXPECT_TRUE(all->registration.withdraw(kMax));
  EXPECT_TRUE(all->member.leave(kMax));
}

TEST_F(HandlesTest, ATimeoutShorterThanARoundTripGivesTimedOutNotUnavailable) {
  const auto all = handles(*client_);
  Mutex mutex(all->session, "n-lock");
  SharedMutex shared(all->session, "n-lock");
  for (const Duration timeout : {Duration::min(), 0ns, 1ns, 20'000ns, 300'000ns}) {
    EXPECT_FALSE(mutex.try_lock_for(timeout));
    EXPECT_FALSE(shared.try_lock_shared_for(timeout));
  }
  EXPECT_FALSE(mutex.try_lock_until(std::chrono::steady_clock::time_point::min()));
  for (const Instant deadline : {Instant::min(), BootClock::now()}) {
    const AcquireOptions wait{.deadline = deadline};
    Election election(all->session, "n-term");
    EXPECT_EQ(mutex.acquire(wait).error().code, Errc::timed_out);
    EXPECT_EQ(election.campaign("other", wait).error().code, Errc::timed_out);
    EXPECT_EQ(election.stand("other", {.wait = wait}).error().code, Errc::timed_out);
    EXPECT_EQ(Semaphore(all->session, "n").acquire({.deadline = deadline}).error().code,
              Errc::timed_out);
    EXPECT_EQ(all->observer.next({}, deadline).error().code, Errc::timed_out);
  }
  EXPECT_EQ(all->watcher.next({}, milliseconds::min()).error().code, Errc::timed_out);
  ASSERT_TRUE(all->lock.release());
  EXPECT_TRUE(mutex.try_acquire_for(30s)) << "no wait has left its key";
}

}  // namespace
}  // namespace conclave
