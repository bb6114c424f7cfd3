#include "conclave/node/core_thread.h"

#include <algorithm>
#include <array>
#include <condition_variable>
#include <ctime>
#include <future>
#include <latch>
#include <mutex>
#include <thread>

#include <gtest/gtest.h>

#include "tests/support/fresh_directory.h"
#include "tests/support/refusals.h"
#include "tests/support/simulated/simulated_disk.h"

namespace conclave::server {
namespace {

using api::Refusal;
using std::chrono::milliseconds;

// Forwards to the test's disk, because the core owns the disk that it is given.
class LentDisk final : public wal::Disk {
 public:
  explicit LentDisk(wal::Disk& disk) : disk_(disk) {}
  Result<void> make_directory(const std::string& path) override {
    return disk_.make_directory(path);
  }
  Result<std::unique_ptr<wal::DirectoryLock>> lock_directory(const std::string& path) override {
    return disk_.lock_directory(path);
  }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return disk_.list(path);
  }
  Result<void> sync_directory(const std::string& path) override {
    return disk_.sync_directory(path);
  }
  Result<std::unique_ptr<wal::File>> open(const std::string& path) override {
    return disk_.open(path);
  }
  Result<std::unique_ptr<wal::File>> create(const std::string& path) override {
    return disk_.create(path);
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    return disk_.rename(from, to);
  }
  Result<void> remove(const std::string& path) override { return disk_.remove(path); }

 private:
  wal::Disk& disk_;
};

class CallingSink final : public WatchSink {
 public:
  explicit CallingSink(std::function<void()> closed) : closed_(std::move(closed)) {}
  void deliver(api::WatchBatch) override {}
  void close(Refusal) override { closed_(); }

 private:
  const std::function<void()> closed_;
};

// A member on its three threads, with a log on an in-memory disk that can be made to fail.
class CoreThreadTest : public testing::Test {
 protected:
  void start(Duration batch_age = milliseconds(100),
             Duration snapshot_idle_timeout = std::chrono::seconds(60)) {
    disk_.on_operation([this](const test::SimulatedDisk::Operation&) {
      if (failing_) disk_.fail_call(0, test::SimulatedDisk::Fault::io_error);
      hangs_.wait(true);
    });
    CoreThread::Parts parts{.replica = nullptr,
                            .store = nullptr,
                            .disk = nullptr,
                            .log = nullptr,
                            .tick = {},
                            .queue_length_max = 1000,
                            .directory = DataDirectory(directory_.path()),
                            .repairs = false,
                            .notice = {},
                            .snapshot_idle_timeout = snapshot_idle_timeout};
    auto store = lmdb::Store::open(directory_.path() + "/store", {});
    ASSERT_TRUE(store) << store.error().message;
    parts.store = *std::move(store);
    parts.disk = std::make_unique<LentDisk>(disk_);
    auto recovered = wal::Log::open(*parts.disk, "log", {});
    ASSERT_TRUE(recovered) << recovered.error().message;
    parts.log = std::move(recovered->log);
    replica::Options options;
    options.self.id = 7;
    options.incarnation = 1;
    options.batch_age = batch_age;
    parts.tick = options.tick;
    auto replica =
        replica::Replica::create(std::move(options), *parts.store, {recovered->hard_state, {}, {}},
                                 Random(1), BootClock::now());
    ASSERT_TRUE(replica) << replica.error().message;
    parts.replica = *std::move(replica);
    core_ = std::make_unique<CoreThread>(std::move(parts), [this](const Error&) { ++failures_; });
    while (!core_->is_ready()) std::this_thread::yield();
  }

  // Puts a key; returns the refusal, if any.
  std::optional<Refusal> put() {
    etcdserverpb::PutRequest request;
    request.set_key("a");
    etcdserverpb::PutResponse response;
    std::promise<std::optional<Refusal>> answer;
    core_->submit(api::PutCall{{&request, &response}},
                  [&](auto outcome) { answer.set_value(test::refusal_in(outcome)); });
    return answer.get_future().get();
  }

  test::FreshDirectory directory_ = test::FreshDirectory::in_memory();
  test::SimulatedDisk disk_;
  std::atomic<bool> failing_{false};
  std::atomic<bool> hangs_{false};
  std::atomic<int> failures_{0};
  std::unique_ptr<CoreThread> core_;
};

std::chrono::nanoseconds processor_time() {
  timespec time{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

TEST_F(CoreThreadTest, AFailedMemberUsesNoProcessorTime) {
  constexpr milliseconds kBatchAge{300};
  start(kBatchAge);
  ASSERT_EQ(put(), std::nullopt);
  failing_ = true;
  EXPECT_EQ(put(), Refusal::timeout);
  EXPECT_EQ(put(), Refusal::stopped);
  // Wait until the batch, which can never be committed, is overdue.
  std::this_thread::sleep_for(kBatchAge + milliseconds(100));
  const auto before = processor_time();
  std::this_thread::sleep_for(milliseconds(700));
  EXPECT_LT(processor_time() - before, milliseconds(70));
  core_->stop();
  EXPECT_EQ(failures_, 1);
}

// As when a client sends a request and its cancellation in one packet.
TEST_F(CoreThreadTest, ACallThatIsAbandonedInTheStepOfItsSubmissionEnds) {
  start();
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(1);
  grant.set_ttl(600);
  etcdserverpb::LeaseGrantResponse granted;
  v3lockpb::LockRequest lock;
  lock.set_name("l");
  lock.set_lease(1);
  v3lockpb::LockResponse locked;
  std::promise<std::optional<Refusal>> answer;
  core_->submit(api::LeaseGrantCall{{&grant, &granted}}, [&](auto) {
    core_->submit(api::LockCall{{&lock, &locked}},
                  [&](auto outcome) { answer.set_value(test::refusal_in(outcome)); });
    core_->abandon(&locked, [] {});
  });
  EXPECT_NE(answer.get_future().get(), std::nullopt);
  core_->stop();
}

// Whether the call was made before the failure or after it.
TEST_F(CoreThreadTest, ASnapshotCallIsAnsweredThoughTheMemberFails) {
  start();
  EXPECT_FALSE(put());
  failing_ = true;
  std::promise<void> answered;
  core_->snapshot(nullptr, [&](const std::shared_ptr<SnapshotPieces>&) { answered.set_value(); });
  EXPECT_EQ(put(), Refusal::timeout);
  answered.get_future().wait();
}

// Otherwise the history that the snapshot may still need would be kept for ever.
TEST_F(CoreThreadTest, ASnapshotThatNobodyReadsIsGivenUp) {
  start(milliseconds(10), milliseconds(50));
  ASSERT_EQ(put(), std::nullopt);
  std::optional<SnapshotPieces::Piece> piece;
  for (milliseconds idle{200}; idle < std::chrono::seconds(20); idle *= 2) {
    std::promise<std::shared_ptr<SnapshotPieces>> opened;
    core_->snapshot(nullptr, [&](std::shared_ptr<SnapshotPieces> made) { opened.set_value(made); });
    const auto pieces = opened.get_future().get();
    ASSERT_NE(pieces, nullptr);
    std::this_thread::sleep_for(idle);
    std::promise<SnapshotPieces::Piece> read;
    pieces->next([&](SnapshotPieces::Piece got) { read.set_value(std::move(got)); });
    piece = read.get_future().get();
    if (!*piece) break;
  }
  ASSERT_FALSE(*piece);
  EXPECT_EQ(piece->error().code, Errc::timed_out);
}

TEST_F(CoreThreadTest, EveryWatchSinkIsClosedWhenStopReturns) {
  start();
  ASSERT_EQ(put(), std::nullopt);
  std::atomic<int> closed{0};
  std::atomic<bool> stopped{false};
  std::vector<std::unique_ptr<WatchStream>> streams;
  std::thread opener([&] {
    while (!stopped)
      streams.push_back(core_->open_watch(std::make_shared<CallingSink>([&] { ++closed; })));
  });
  core_->stop();
  stopped = true;
  opener.join();
  EXPECT_EQ(closed, static_cast<int>(streams.size()));
}

TEST_F(CoreThreadTest, AFailureOfTheLastSyncIsReported) {
  start();
  ASSERT_EQ(put(), std::nullopt);
  // The core closes the sinks when it ends, before the log is closed.
  const auto stream = core_->open_watch(std::make_shared<CallingSink>([this] { failing_ = true; }));
  ASSERT_EQ(put(), std::nullopt);
  core_->stop();
  EXPECT_EQ(failures_, 1);
}

// Does what a front does: its thread waits until it is woken, submits the calls that have arrived,
// and drives the core.
class Front {
 public:
  explicit Front(CoreThread& core) : core_(core), thread_([this] { run(1); }) {}
  ~Front() { end(); }

  void end() {
    {
      const std::lock_guard lock(mutex_);
      ending_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) thread_.join();
    if (replaced_.joinable()) replaced_.join();
  }
  // Runs `call` on the front's thread, before its next turn.
  void arrive(std::function<void()> call) {
    {
      const std::lock_guard lock(mutex_);
      arrived_.push_back(std::move(call));
    }
    changed_.notify_one();
  }
  std::thread::id thread() const { return thread_.get_id(); }

 private:
  void replace() {
    const std::lock_guard lock(mutex_);
    if (std::exchange(driving_, 0) == 0) return;
    replaced_ = std::move(thread_);
    thread_ = std::thread([this] { run(2); });
  }
  void run(int number) {
    core_.attach({.wake =
                      [this] {
                        {
                          const std::lock_guard lock(mutex_);
                          woken_ = true;
                        }
                        changed_.notify_one();
                      },
                  .replace = [this] { replace(); }});
    auto next = std::chrono::steady_clock::now();
    std::unique_lock lock(mutex_);
    while (!ending_) {
      changed_.wait_until(lock, next, [this] { return ending_ || woken_ || !arrived_.empty(); });
      woken_ = false;
      const auto arrived = std::exchange(arrived_, {});
      driving_ = number;
      lock.unlock();
      for (const auto& call : arrived) call();
      next = std::min(core_.drive(), std::chrono::steady_clock::now() + std::chrono::hours(1));
      lock.lock();
      if (std::exchange(driving_, 0) != number) return;
    }
    lock.unlock();
    core_.detach();
  }

  CoreThread& core_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::function<void()>> arrived_;
  bool woken_ = false;
  bool ending_ = false;
  int driving_ = 0;  // the number of the thread that drives the core; only one is ever replaced
  std::thread thread_;
  std::thread replaced_;
};

TEST_F(CoreThreadTest, AnAttachedThreadDrives) {
  start();
  Front front(*core_);
  etcdserverpb::PutRequest request;
  request.set_key("a");
  for (int i = 0; i < 20; ++i) {
    etcdserverpb::PutResponse response;
    std::promise<std::thread::id> answered_on;
    front.arrive([&] {
      core_->submit(api::PutCall{{&request, &response}},
                    [&](auto) { answered_on.set_value(std::this_thread::get_id()); });
    });
    EXPECT_EQ(answered_on.get_future().get(), front.thread());
    EXPECT_EQ(response.header().revision(), 2 + i);
  }
}

// It would also delay a leader's heartbeats, which the same thread sends.
TEST_F(CoreThreadTest, ADiskThatHangsUnderALonePutHoldsUpNoRead) {
  start();
  Front front(*core_);
  ASSERT_EQ(put(), std::nullopt);
  hangs_ = true;
  auto written = std::async(std::launch::async, [this] { return put(); });
  etcdserverpb::RangeRequest request;
  request.set_key("a");
  request.set_serializable(true);
  etcdserverpb::RangeResponse response;
  // At least one of these reads comes after the put.
  for (int i = 0; i < 50; ++i) {
    const auto read = std::make_shared<std::promise<std::optional<Refusal>>>();
    front.arrive([&, read] {
      core_->submit(api::RangeCall{{&request, &response}},
                    [read](auto outcome) { read->set_value(test::refusal_in(outcome)); });
    });
    auto answer = read->get_future();
    const bool answered = answer.wait_for(std::chrono::seconds(20)) == std::future_status::ready;
    EXPECT_TRUE(answered);
    if (!answered) break;
    std::this_thread::sleep_for(milliseconds(1));
  }
  EXPECT_EQ(written.wait_for(milliseconds(0)), std::future_status::timeout);
  hangs_ = false;
  hangs_.notify_all();
  EXPECT_EQ(written.get(), std::nullopt);
}

TEST_F(CoreThreadTest, AnAttachedThreadIsWokenForTheRequestsOfOthers) {
  start();
  Front front(*core_);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(put(), std::nullopt);
}

TEST_F(CoreThreadTest, ManyRequestsAtOnceAreAllAnswered) {
  start();
  Front front(*core_);
  constexpr int kCallers = 8;
  constexpr int kCalls = 50;
  std::vector<std::future<int>> callers;
  for (int caller = 0; caller < kCallers; ++caller) {
    callers.push_back(std::async(std::launch::async, [this] {
      int succeeded = 0;
      for (int i = 0; i < kCalls; ++i) succeeded += put() == std::nullopt ? 1 : 0;
      return succeeded;
    }));
  }
  for (auto& caller : callers) EXPECT_EQ(caller.get(), kCalls);
}

TEST_F(CoreThreadTest, DrivesItselfAgainAfterADetachment) {
  start();
  { Front front(*core_); }
  EXPECT_EQ(put(), std::nullopt);
  Front again(*core_);
  EXPECT_EQ(put(), std::nullopt);
}

TEST_F(CoreThreadTest, StopsWhileAThreadIsAttached) {
  start();
  Front front(*core_);
  EXPECT_EQ(put(), std::nullopt);
  core_->stop();
  EXPECT_EQ(put(), Refusal::stopped);
}

TEST_F(CoreThreadTest, AnAttachmentAfterTheEndIsIgnored) {
  start();
  core_->stop();
  core_->attach({});
  EXPECT_EQ(core_->drive(), std::chrono::steady_clock::time_point::max());
}

TEST_F(CoreThreadTest, TheAttachedThreadNoticesAFailure) {
  start();
  Front front(*core_);
  ASSERT_EQ(put(), std::nullopt);
  failing_ = true;
  EXPECT_EQ(put(), Refusal::timeout);
  EXPECT_EQ(put(), Refusal::stopped);
  EXPECT_EQ(failures_, 1);
}

}  // namespace
}  // namespace conclave::server
