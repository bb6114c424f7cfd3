// Uses the declarations that release 0.8 added, on a server of its own.

#include <chrono>
#include <cstdio>
#include <future>
#include <mutex>
#include <sstream>
#include <stdexcept>

#include <conclave/cache/key_cache.h>
#include <conclave/client/client.h>
#include <conclave/embedded/server.h>
#include <conclave/lock/mutex.h>
#include <conclave/lock/shared_mutex.h>
#include <conclave/once/once.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void use_last_writes(Client& client, Session& session) {
  Mutex mutex(session, "deploy");
  const auto first = mutex.acquire().value();
  expect(first.txn().then(Put{"config/a", "1"}).commit_and_release() && !first.valid(),
         "the write releases the lock");

  const auto second = mutex.try_acquire_for(60s).value();
  std::promise<bool> written;
  second.txn()
      .then(Put{"config/b", "2"})
      .async_commit_and_release(
          {}, [&](const Result<TxnResult>& result) { written.set_value(result.has_value()); });
  expect(written.get_future().get(), "the second holder writes");

  const KeyCache cache = KeyCache::open(client, KeyCacheOptions{"config/", true, 60s}).value();
  expect(cache.get("config/b").value_or(KeyValue{}).value == "2" && !cache.get("config/c"),
         "the cache copies a key");
}

void use_shared_mutex(Session& session) {
  SharedMutex mutex(session, "schema");
  const std::scoped_lock held(mutex);
  expect(mutex.valid() && mutex.fence() > Fence{} && !mutex.lost().stop_requested(), "it is held");
}

void use_job(Session& session) {
  TickAnswer tick = Once(session, "report", {.every = 1h}).begin().value();
  if (!tick.run) throw std::runtime_error("the job is due");
  tick.run->note_terminated("xz");
  expect(tick.run->record().terminated == "xz" && tick.run->finish(0, 60s), "the run is recorded");
}

void use_results() {
  const Result<int> failed = Error{Errc::not_found, "no such number"};
  std::ostringstream text;
  text << failed.error();
  expect(failed.value_or(7) == 7 && text.str().ends_with("no such number"), "an error prints");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client =
      Client::connect({.endpoints = server.endpoints(), .request_timeout = 60s}).value();
  Session session = Session::open(client, {.ttl = 600s}).value();
  use_last_writes(client, session);
  use_shared_mutex(session);
  use_job(session);
  use_results();
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
