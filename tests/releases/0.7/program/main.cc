// Uses the declarations that release 0.7 added, on a server of its own.

#include <chrono>
#include <cstdio>
#include <future>
#include <stdexcept>
#include <stop_token>
#include <utility>
#include <vector>

#include <conclave/cache/key_cache.h>
#include <conclave/cache/key_view.h>
#include <conclave/client/client.h>
#include <conclave/election/election.h>
#include <conclave/embedded/server.h>
#include <conclave/failover/candidate.h>
#include <conclave/lock/mutex.h>
#include <conclave/registry/instance.h>
#include <conclave/semaphore/semaphore.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void use_cache(Client& client) {
  expect(client.put("config/color", "red").has_value(), "the key is written");
  const KeyCache cache = KeyCache::open(client, KeyCacheOptions{"config/", true, 60s}).value();
  const KeyView first = cache.view();
  expect(first.size() == 1 && first.find("config/size") == nullptr, "the cache has one key");

  expect(client.put("config/color", "blue").has_value(), "the key is changed");
  const KeyView second = cache.next(first, {}, BootClock::now() + 60s).value();
  const KeyChange change = second.changes_since(first).at(0);
  expect(change.before && change.after && change.after->value == "blue", "the change is named");
  expect(first.list().at(0)->value == "red", "the first view stays");

  std::promise<Result<KeyView>> next;
  cache.async_next(second, {}, [&](Result<KeyView> view) { next.set_value(std::move(view)); });
  expect(client.put("config/size", "7").has_value(), "a key is added");
  const KeyView third = next.get_future().get().value();
  expect(third.list("config/s").size() == 1 && third.revision() > second.revision(), "it arrives");
  const KeyCacheStatus status = cache.status();
  expect(status.reloads == 0, "the cache has only followed changes");
}

void use_heartbeats(Client& client) {
  Session hanging = Session::open(client, {.ttl = 600s}).value();
  Session waiting = Session::open(client, {.ttl = 600s}).value();
  Mutex mutex(hanging, "deploy");
  const auto lock = mutex.acquire().value();
  lock.heartbeat(1h);
  expect(lock.valid(), "the holder has time");
  lock.heartbeat(1ms);
  expect(Mutex(waiting, "deploy").try_acquire_for(60s) && !lock.valid(), "the lock passes on");

  const SemaphoreOptions options{.limit = SemaphoreLimit{.total = {.value = 1}}};
  Semaphore semaphore(hanging, "backups", options);
  const Permit permit = semaphore.acquire().value();
  permit.heartbeat(1ms);
  expect(Semaphore(waiting, "backups", options).try_acquire_for(60s) && !permit.valid(),
         "the permit passes on");
}

void use_failover(Client& client) {
  std::promise<void> promoted;
  CandidateOptions options{.session = {.ttl = 60s}};
  options.on_leader = [&](const Leadership&, const std::stop_token&) -> Result<void> {
    promoted.set_value();
    return {};
  };
  options.on_demote = []() -> Result<void> { return {}; };
  Candidate candidate = Candidate::start(client, "db", "127.0.0.1:5432", options).value();
  promoted.get_future().get();
  expect(Election::status(client, "db").value().candidates.size() == 1, "it is listed");
  expect(candidate.close().has_value(), "it steps down");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client =
      Client::connect({.endpoints = server.endpoints(), .request_timeout = 60s}).value();
  use_cache(client);
  use_heartbeats(client);
  use_failover(client);
  expect(!Instance().runs_at_announcer, "an instance may run anywhere");
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
