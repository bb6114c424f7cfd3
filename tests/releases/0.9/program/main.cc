// Uses the declarations that release 0.9 added, on a server of its own.

#include <chrono>
#include <cstdio>
#include <future>
#include <stdexcept>
#include <vector>

#include <conclave/client/client.h>
#include <conclave/election/election.h>
#include <conclave/election/leader_cache.h>
#include <conclave/embedded/server.h>
#include <conclave/semaphore/semaphore.h>
#include <conclave/tasks/task_queue.h>
#include <conclave/tasks/task_worker.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void work_on_tasks(Client& client, Session& session) {
  const TaskQueue videos(client, "videos");
  const AddReport report = videos.add({{"intro", "720p"}, {"broken", ""}}, {.timeout = 60s});
  expect(!report.error && report.count(AddOutcome::added) == 2, "the tasks are added");
  expect(videos.add("intro", "other").value() == AddOutcome::already_queued, "an id is unique");

  TaskWorker worker(session, "videos",
                    {.initial_limit = 2, .retries = 0, .retry_pause = 10ms, .label = "encoder"});
  Task first = worker.take().value();
  expect(first.id() == "intro" && first.payload() == "720p" && first.attempt() == 1 &&
             first.is_last_attempt() && !first.checkpoint() && first.valid() &&
             !first.lost().stop_requested(),
         "the first task starts first");
  const Fence fence = first.fence();
  expect(first.save_checkpoint("half") &&
             Task::read_checkpoint(client, first.token()).value() == "half" && first.put_back(),
         "the task is put back with a checkpoint");

  Task again = worker.take({.until_empty = true}).value();
  expect(again.checkpoint() == "half" && again.attempt() == 1 && again.fence() > fence,
         "it goes on");
  expect(again.finish({.success = {Put{"encoded/intro", "yes"}}}) &&
             client.get("encoded/intro").value().kvs.size() == 1,
         "its end writes a key");

  std::promise<Result<Task>> taken;
  worker.async_take({}, [&](Result<Task> task) { taken.set_value(std::move(task)); });
  expect(taken.get_future().get().value().fail("no codec").has_value(), "the second task fails");
  expect(worker.take({.until_empty = true}).error().code == Errc::not_found, "no task is left");
}

void steer_the_queue(Client& client) {
  const TaskQueue videos(client, "videos");
  const TaskQueueStatus ended = videos.wait({.deadline = BootClock::now() + 60s}).value();
  expect(ended.unfinished() == 0 && ended.failed == 1 && ended.done == 1 && ended.limit == 2,
         "the batch is counted");
  const TaskInfo failed = videos.list(TaskState::failed).value().at(0);
  expect(failed.id == "broken" && failed.attempts == 1 && failed.reason == "no codec",
         "the failure is listed");
  expect(videos.add("intro", "", {.skip_done = true}).value() == AddOutcome::recently_done,
         "a finished id is known");
  expect(videos.pause() && videos.set_limit(0) && videos.retry_failed().value() == 1 &&
             videos.status().value().paused &&
             videos.find("broken").value().state == TaskState::retrying,
         "the queue obeys");
  expect(TaskQueue::names(client).value() == std::vector<std::string>{"videos"} &&
             videos.resume() && videos.remove("broken"),
         "the task is removed");
}

void publish_a_state(Client& client, Session& session) {
  Election election(session, "master");
  const Leadership term = election.campaign("a").value();
  const LeaderCache masters =
      LeaderCache::open(client, "master", {.with_state = true, .open_timeout = 60s}).value();
  LeaderView view = masters.view();
  expect(view.current && !view.problem && view.leader && view.leader->value == "a" && !view.state,
         "the cache knows the leader");
  expect(term.publish("ready").has_value(), "the leader publishes");
  while (!view.state) view = masters.next(view, {}, BootClock::now() + 60s).value();
  expect(view.state == "ready", "the cache has the state");
}

void pause_a_run(Client& client, Session& session) {
  Semaphore exports(session, "exports", {.limit = SemaphoreLimit{.total = {.value = 1}}});
  Permit permit = exports.acquire({.id = "monday"}).value();
  expect(permit.save_checkpoint("page 7") && permit.release_paused(), "the run pauses");
  const SemaphoreState state = Semaphore::status(client, "exports").value();
  expect(state.failures == 0 && state.unfinished.at(0).paused, "a pause is no failure");
  expect(exports.acquire({.id = "monday"}).value().taken_up(), "the run is taken up");
}

void use_a_namespace(Client& client) {
  Client staging = Client::connect({.endpoints = client.endpoints(),
                                    .request_timeout = 60s,
                                    .key_namespace = "/staging/",
                                    .auto_sync_interval = 1min})
                       .value();
  const Store& store = staging;
  expect(store.key_namespace() == "/staging/" && staging.set_endpoints(client.endpoints()) &&
             staging.put("color", "blue") && client.get("/staging/color").value().kvs.size() == 1,
         "the key is below the prefix");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client =
      Client::connect({.endpoints = server.endpoints(), .request_timeout = 60s}).value();
  Session session = Session::open(client, {.ttl = 600s}).value();
  work_on_tasks(client, session);
  steer_the_queue(client);
  publish_a_state(client, session);
  pause_a_run(client, session);
  use_a_namespace(client);
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
