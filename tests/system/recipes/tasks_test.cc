#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>

#include "conclave/client/client.h"
#include "conclave/tasks/task_queue.h"
#include "conclave/tasks/task_worker.h"

#include "tests/support/etcd_cluster.h"
#include "tests/support/test_namespace.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::wait_until;

std::vector<NewTask> numbered(int count, const std::string& payload = {},
                              const std::string& prefix = "t") {
  std::vector<NewTask> tasks;
  tasks.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) tasks.push_back({prefix + std::to_string(i), payload});
  return tasks;
}

// A task queue on a real store. Each test has a server of its own, whose data it can set back.
class TasksOnStore : public ::testing::Test {
 protected:
  void SetUp() override {
    if (binary_.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
  }
  void open(std::vector<std::string> flags = {}) {
    flags_ = std::move(flags);
    start();
    test::prepare_test_namespace({url_});
    client_ = std::make_unique<Client>(connect());
    ASSERT_TRUE(wait_until([&] { return client_->get("ready").has_value(); }));
    queue_ = std::make_unique<TaskQueue>(*client_, "q");
    session_ = std::make_unique<Session>(Session::open(*client_, {.lasting = true}).value());
  }
  void start() {
    std::vector<std::string> words{binary_,
                                   "--data-dir",
                                   data_,
                                   "--listen-client-urls",
                                   url_,
                                   "--advertise-client-urls",
                                   url_,
                                   "--listen-peer-urls",
                                   peer_url_,
                                   "--initial-advertise-peer-urls",
                                   peer_url_,
                                   "--name",
                                   "m",
                                   "--initial-cluster",
                                   "m=" + peer_url_};
    words.insert(words.end(), flags_.begin(), flags_.end());
    server_ = std::make_unique<test::Process>(std::move(words), directory_.path() / "log");
  }
  Client connect() const { return Client::connect(test::client_options({url_})).value(); }

  const std::string binary_ = test::etcd_binary(CONCLAVE_PEERS_DIR);
  const std::string url_ = "http://127.0.0.1:" + std::to_string(test::free_port());
  const std::string peer_url_ = "http://127.0.0.1:" + std::to_string(test::free_port());
  test::TempDir directory_;
  const std::filesystem::path data_ = directory_.path() / "data";
  std::vector<std::string> flags_;
  std::unique_ptr<test::Process> server_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<TaskQueue> queue_;
  std::unique_ptr<Session> session_;
};

TEST_F(TasksOnStore, WorkersObeyTheConcurrencyLimitAndFinishEachTaskOnce) {
  open();
  ASSERT_FALSE(queue_->add(numbered(100)).error);
  {
    std::vector<std::jthread> threads(6);
    for (std::jthread& thread : threads) {
      thread = std::jthread([this] {
        Client client = connect();
        Session session = Session::open(client, {.lasting = true}).value();
        TaskWorker worker(session, "q", {.initial_limit = 3, .retry_pause = 10ms});
        while (Result<Task> task = worker.take({.until_empty = true})) {
          EXPECT_LE(queue_->status().value().running, 3);
          if (task->attempt() == 1 && task->id().ends_with("7")) continue;
          if (task->attempt() == 1 && task->id().ends_with("3")) {
            EXPECT_TRUE(task->fail("not yet"));
          } else {
            EXPECT_TRUE(task->finish({.success = {Put{"result/" + task->id()}}}));
          }
        }
      });
    }
  }
  const GetResult results = client_->get(Get{.key = "result/", .range_end = "result0"}).value();
  EXPECT_EQ(results.count, 100);
  EXPECT_THAT(results.kvs, ::testing::Each(::testing::Field(&KeyValue::version, 1)));
}

TEST_F(TasksOnStore, ADeadWorkersTaskGoesOnFromItsCheckpoint) {
  open();
  ASSERT_FALSE(queue_->add(numbered(1)).error);
  std::optional<Client> client = connect();
  Session session = Session::open(*client, {.ttl = 4s}).value();
  const Task dead = TaskWorker(session, "q").take().value();
  ASSERT_TRUE(dead.save_checkpoint("half"));
  client.reset();
  const Task task = TaskWorker(*session_, "q").take().value();
  EXPECT_EQ(task.attempt(), 2);
  EXPECT_EQ(task.checkpoint(), "half");
  EXPECT_FALSE(dead.valid());
}

TEST_F(TasksOnStore, AnOutageDoesNotCountAsAnAttempt) {
  open();
  ASSERT_FALSE(queue_->add(numbered(1)).error);
  Session session = Session::open(*client_, {.ttl = 2s, .lasting = true}).value();
  TaskWorker worker(session, "q", {.retries = 0});
  const Task task = worker.take().value();
  server_.reset();
  EXPECT_FALSE(worker.take({.deadline = Instant::min()}));
  ASSERT_TRUE(wait_until([&] { return task.lost().stop_requested(); }));
  start();
  EXPECT_EQ(worker.take({.until_empty = true}).value().attempt(), 1);
}

TEST_F(TasksOnStore, TheLargestValuesFit) {
  open();
  const std::string payload(Task::kPayloadMax, 'p');
  const std::string checkpoint(Task::kLargestCheckpoint, 'c');
  ASSERT_FALSE(
      queue_->add(numbered(50, payload, std::string(250, '/')), {.skip_done = true}).error);
  TaskWorker worker(*session_, "q");
  ASSERT_TRUE(worker.take().value().save_checkpoint(checkpoint));
  // A task that has failed before needs one more operation to finish.
  ASSERT_TRUE(worker.take().value().fail_with_output("bad", "log"));
  ASSERT_TRUE(queue_->retry(queue_->list(TaskState::retrying).value().at(0).id));
  Task task = worker.take().value();
  EXPECT_TRUE(task.payload() == payload && task.checkpoint() == checkpoint);
  Txn writes;
  for (int i = 0; i < 120; ++i) writes.success.emplace_back(Put{"result/" + std::to_string(i)});
  EXPECT_TRUE(task.finish(writes));
  EXPECT_EQ(queue_->remove_all(TaskState::waiting).value(), 49);
}

TEST_F(TasksOnStore, AHundredThousandTasksFit) {
  open();
  ASSERT_FALSE(queue_->add(numbered(100'000, std::string(100, 'p'))).error);
  EXPECT_EQ(queue_->add("more", "", {.max_backlog = 100'000}).error().code,
            Errc::resource_exhausted);
  EXPECT_EQ(queue_->status().value().waiting, 100'000);
  TaskWorker worker(*session_, "q");
  for (int i = 0; i < 100; ++i) {
    Task task = worker.take().value();
    ASSERT_EQ(task.id(), "t" + std::to_string(i));
    ASSERT_TRUE(task.finish());
  }
}

TEST_F(TasksOnStore, OnAFullStoreAddReportsPartialSuccessAndRemovalStillWorks) {
  open({"--quota-backend-bytes", "8000000"});
  ASSERT_FALSE(queue_->add({NewTask{"first"}}).error);
  Task task = TaskWorker(*session_, "q").take().value();
  const AddReport report = queue_->add(numbered(2000, std::string(Task::kPayloadMax / 2, 'p')));
  const Error error = report.error.value_or(Error{Errc::refused, "none"});
  EXPECT_EQ(error.reason, ErrorReason::store_full) << error;
  EXPECT_TRUE(task.finish());
  EXPECT_EQ(queue_->remove_all(TaskState::waiting).value(), report.count(AddOutcome::added));
  EXPECT_EQ(queue_->status().value().unfinished(), 0);
}

// The data directory of an earlier time has the same cluster id, and the workers' leases too.
TEST_F(TasksOnStore, ARestoreRollsTheQueueBackAndInvalidatesRunningTasks) {
  open();
  ASSERT_FALSE(queue_->add(numbered(20)).error);
  Session session = Session::open(*client_, {.ttl = 10min, .lasting = true}).value();
  TaskWorker worker(session, "q");
  Task task = worker.take().value();
  ASSERT_TRUE(task.save_checkpoint("saved"));
  server_.reset();
  const std::filesystem::path backup = directory_.path() / "backup";
  std::filesystem::copy(data_, backup, std::filesystem::copy_options::recursive);
  start();
  for (int i = 0; i < 19; ++i) {
    ASSERT_TRUE(task.finish());
    task = worker.take().value();
  }
  server_.reset();
  std::filesystem::remove_all(data_);
  std::filesystem::rename(backup, data_);
  start();
  EXPECT_TRUE(wait_until([&] { return task.lost().stop_requested(); }));
  EXPECT_FALSE(task.finish());
  const Task again = worker.take().value();
  EXPECT_EQ(again.id(), "t0");
  EXPECT_EQ(again.checkpoint(), "saved");
  EXPECT_EQ(queue_->status().value().waiting, 19);
}

}  // namespace
}  // namespace conclave
