// Many locks and takes of one session at the same time, on a real store.

#include <cstdlib>
#include <future>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/lock/mutex.h"
#include "conclave/tasks/task_queue.h"
#include "conclave/tasks/task_worker.h"

#include "tests/support/etcd_cluster.h"
#include "tests/support/test_namespace.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::wait_until;

template <class T>
Handler<T> handler_for(std::vector<std::future<Result<T>>>& results) {
  const auto promise = std::make_shared<std::promise<Result<T>>>();
  results.push_back(promise->get_future());
  return [promise](Result<T> result) { promise->set_value(std::move(result)); };
}

class CrowdedSession : public ::testing::Test {
 protected:
  void SetUp() override {
    if (test::etcd_binary(CONCLAVE_PEERS_DIR).empty()) GTEST_SKIP() << "no etcd";
  }

  // Connects as a user who may use only the keys below "team/", which is its namespace if asked.
  Client start(const std::vector<std::string>& flags, const std::string& key_namespace) {
    cluster_ = std::make_unique<test::EtcdCluster>(test::etcd_binary(CONCLAVE_PEERS_DIR), 1, flags);
    test::confine_team(cluster_->endpoints(), "team/");
    ClientOptions options{.endpoints = cluster_->endpoints(),
                          .request_timeout = 1min,
                          .user = "team",
                          .password = test::kTestPassword};
    options.key_namespace = key_namespace;
    return Client::connect(options).value();
  }

  // Takes 100 locks at once, and releases them. Returns how many different fences they had.
  static std::size_t lock_at_once(Session& session, bool tries_forbidden) {
    const auto is_forbidden = [&](std::size_t i) { return tries_forbidden && i % 10 == 9; };
    std::vector<std::unique_ptr<Mutex>> mutexes;
    std::vector<std::future<Result<Lock>>> results;
    for (std::size_t i = 0; i < 100; ++i) {
      const std::string name = (is_forbidden(i) ? "other/" : "team/") + std::to_string(i);
      mutexes.push_back(std::make_unique<Mutex>(session, name));
      mutexes.back()->async_acquire({}, handler_for(results));
    }
    std::set<Fence> fences;
    for (std::size_t i = 0; i < results.size(); ++i) {
      Result<Lock> lock = results[i].get();
      EXPECT_EQ(lock.has_value(), !is_forbidden(i)) << i;
      if (!lock) continue;
      fences.insert(lock->fence());
      EXPECT_TRUE(lock->release(1min));
    }
    return fences.size();
  }

  // Lets 20 takes wait for 20 tasks. Returns how many different fences the tasks had.
  static std::size_t take_at_once(Client& client, bool group_starts = true) {
    Session session = Session::open(client, {.ttl = 10min}).value();
    const TaskQueue queue(client, "q");
    EXPECT_TRUE(queue.pause());
    for (int i = 0; i < 20; ++i) EXPECT_TRUE(queue.add(std::to_string(i), std::to_string(-i)));
    TaskWorker worker(session, "q", {.group_starts = group_starts});
    std::vector<std::future<Result<Task>>> results;
    for (int i = 0; i < 20; ++i) worker.async_take({}, handler_for(results));
    EXPECT_TRUE(wait_until([&] { return queue.status().value().workers == 1; }));
    EXPECT_TRUE(queue.resume());
    std::set<Fence> fences;
    for (auto& result : results) {
      Task task = result.get().value();
      EXPECT_EQ(task.payload(), std::to_string(-std::stoi(task.id())));
      EXPECT_EQ(task.attempt(), 1);
      fences.insert(task.fence());
      EXPECT_TRUE(task.finish());
    }
    EXPECT_EQ(queue.status().value().finished, 20);
    return fences.size();
  }

 private:
  std::unique_ptr<test::EtcdCluster> cluster_;
};

TEST_F(CrowdedSession, LockRequestsMergeOnlyOnEtcdAndStillObeyPermissions) {
  Client client = start({}, "");
  Session session = Session::open(client, {.ttl = 10min}).value();
  // No test changes its environment. NOLINTNEXTLINE(concurrency-mt-unsafe)
  if (std::getenv("CONCLAVE_TEST_SERVER") != nullptr) {
    for (int i = 0; i < 3; ++i) EXPECT_EQ(lock_at_once(session, /*tries_forbidden=*/false), 100U);
  } else {
    EXPECT_TRUE(wait_until([&] { return lock_at_once(session, /*tries_forbidden=*/false) < 100; }));
  }
  lock_at_once(session, /*tries_forbidden=*/true);
}

TEST_F(CrowdedSession, TheLargestGroupOfTasksFitsTheDefaultMaxTxnOps) {
  Client client = start({}, "team/");
  EXPECT_LT(take_at_once(client), 8U);
}

TEST_F(CrowdedSession, EachTaskOfAGroupHasItsOwnFenceByDefault) {
  Client client = start({}, "team/");
  EXPECT_EQ(take_at_once(client, /*group_starts=*/false), 20U);
}

TEST_F(CrowdedSession, TasksStartOneAtATimeIfTheStoreRefusesAGroup) {
  Client client = start({"--max-txn-ops", "100"}, "team/");
  EXPECT_EQ(take_at_once(client), 20U);
}

}  // namespace
}  // namespace conclave
