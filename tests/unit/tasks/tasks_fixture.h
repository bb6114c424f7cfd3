#pragma once

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/session/store_calls.h"
#include "conclave/tasks/task_queue.h"
#include "conclave/tasks/task_worker.h"

#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"
#include "tests/support/process.h"

namespace conclave::test {

// A worker with a session of its own.
struct TaskHost {
  explicit TaskHost(Store& store, TaskWorkerOptions options = {},
                    SessionOptions session_options = {})
      : session(Session::open(store, session_options).value()),
        worker(session, "q", std::move(options)) {}
  Task take() { return worker.take().value(); }

  Session session;
  TaskWorker worker;
};

class TasksFixture : public ::testing::Test {
 protected:
  static std::vector<NewTask> numbered(int count) {
    std::vector<NewTask> tasks;
    tasks.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) tasks.push_back({"t" + std::to_string(i)});
    return tasks;
  }
  void add(std::vector<NewTask> tasks) { ASSERT_FALSE(queue_.add(std::move(tasks)).error); }
  TaskQueueStatus status() const { return queue_.status().value(); }
  GetResult read(const std::string& prefix) {
    return session::read(store_, {.key = prefix, .range_end = prefix_end(prefix)}).value();
  }
  // Finishes all tasks, and returns their ids.
  std::vector<std::string> drain() {
    TaskHost host(store_);
    std::vector<std::string> ids;
    while (Result<Task> task = host.worker.take({.until_empty = true})) {
      ids.push_back(task->id());
      EXPECT_TRUE(task->finish());
    }
    return ids;
  }

  LocalStore store_;
  ForgetfulStore lossy_{store_};
  TaskQueue queue_{store_, "q"};
};

}  // namespace conclave::test
