// Acts for the C++ columns of the table of guarantees. It takes orders from its standard input and
// reports on its standard output; contenders.py describes both.

#include <chrono>
#include <cstdio>
#include <functional>
#include <map>
#include <mutex>
#include <shared_mutex>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include "conclave/client/client.h"
#include "conclave/client/environment.h"
#include "conclave/election/election.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/once/once.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/shards/shard_member.h"
#include "conclave/tasks/task_queue.h"
#include "conclave/tasks/task_worker.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

struct Order {
  std::map<std::string, std::string> fields;

  const std::string& operator[](const std::string& field) const { return fields.at(field); }
  int number(const std::string& field) const { return std::stoi(fields.at(field)); }
  std::optional<Instant> deadline() const {
    if (number("timeout") == 0) return std::nullopt;
    return BootClock::now() + std::chrono::seconds(number("timeout"));
  }
};

// Without a buffer, so that poll() sees every order that has not been read.
Order read_order() {
  std::string line;
  for (char byte = 0; ::read(STDIN_FILENO, &byte, 1) == 1 && byte != '\n';) line.push_back(byte);
  std::istringstream words(line);
  Order order;
  words >> order.fields["verb"];
  for (std::string word; words >> word;) {
    order.fields[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  }
  return order;
}

void report(const std::string& event) {
  std::puts(event.c_str());
  std::fflush(stdout);
}

// What the handles of all recipes have in common.
struct Held {
  Fence fence;
  std::function<bool()> valid;
  std::function<GuardedTxn()> txn;
  std::function<Result<void>(bool is_done)> end;
};

// Works as the manual asks of a holder: until it is told to end, or until the hold is not valid.
Result<void> work(const Order& terms, const Held& held) {
  int resource = ::open("resource", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (resource < 0) return Error{Errc::io, "cannot open the resource"};
  if (::flock(resource, LOCK_EX | LOCK_NB) != 0) report("beside");
  report("holds " + std::to_string(held.fence.revision));
  for (;;) {
    if (resource >= 0 && !held.valid()) {
      std::this_thread::sleep_for(std::chrono::seconds(terms.number("linger")));
      ::close(resource);
      resource = -1;
    }
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    if (::poll(&input, 1, 20) != 1) continue;
    const Order order = read_order();
    if (order["verb"] != "write") {
      if (resource >= 0) ::close(resource);
      return held.end(order["verb"] == "finish");
    }
    const Put put{.key = "data/" + terms["name"], .value = order["value"]};
    report(held.txn().then(put).commit() ? "wrote yes" : "wrote no");
  }
}

template <class Handle>
Result<void> work_with(const Order& terms, const Handle& handle, Fence fence,
                       const std::function<Result<void>(bool)>& end) {
  return work(terms, {fence, [&] { return handle.valid(); }, [&] { return handle.txn(); }, end});
}

Result<void> hold_task(Client& client, Session& session, const Order& terms) {
  TaskWorker worker(session, terms["name"],
                    {.initial_limit = terms.number("limit"),
                     .retries = terms.number("attempts") - 1,
                     .retry_pause = 100ms,
                     .refuses_higher_limit = true});
  Result<Task> task = worker.take({.deadline = terms.deadline(), .until_empty = true});
  if (!task && task.error().code != Errc::not_found) return task.error();
  if (!task) {
    const auto ended = TaskQueue(client, terms["name"]).wait();
    return ended ? Result<void>() : ended.error();
  }
  return work_with(terms, *task, task->fence(), [&](bool is_done) -> Result<void> {
    if (!is_done) return task->put_back();
    const auto finished = task->finish();
    return finished ? Result<void>() : finished.error();
  });
}

Result<void> hold_shard(Session& session, const Order& terms) {
  ShardMember member =
      ShardMember::join(session, terms["name"],
                        {.shards = terms.number("limit"), .name = terms["id"], .join_delay = 100ms})
          .value();
  std::vector<OwnedShard> owned;
  while (owned.empty()) owned = member.next(owned, {}, terms.deadline()).value();
  const OwnedShard shard = owned.front();
  return work(terms, {shard.fence, [&] { return member.owns(shard); },
                      [&] { return member.txn(shard); }, [&](bool) { return member.leave(); }});
}

Result<void> hold_once(Session& session, const Order& terms) {
  Once once(session, terms["name"],
            {.every = 24h,
             .attempts = terms.number("attempts"),
             .standby = terms.number("standby") != 0});
  TickAnswer tick = once.begin({.deadline = terms.deadline()}).value();
  if (tick.state == TickState::given_up) return Error{Errc::refused, "no attempt is left"};
  if (!tick.run) return {};
  ActiveRun& run = tick.run.value();
  return work_with(terms, run.lock(), run.lock().fence(),
                   [&](bool is_done) { return run.finish(is_done ? 0 : 1); });
}

Result<void> hold(Client& client, Session& session, const Order& terms) {
  const std::string& kind = terms["kind"];
  const AcquireOptions wait{.deadline = terms.deadline()};
  if (kind == "lock") {
    Mutex mutex(session, terms["name"]);
    Lock lock = mutex.acquire(wait).value();
    return work_with(terms, lock, lock.fence(), [&](bool) { return lock.release(); });
  }
  if (kind == "shared") {
    SharedMutex mutex(session, terms["name"]);
    ReadWriteLock lock =
        (terms.number("writer") != 0 ? mutex.acquire(wait) : mutex.acquire_shared(wait)).value();
    return work_with(terms, lock, lock.fence(), [&](bool) { return lock.release(); });
  }
  if (kind == "permit") {
    const SemaphoreLimit limit{.total = {.value = terms.number("limit")}};
    Semaphore semaphore(session, terms["name"], {.limit = limit});
    Permit permit = semaphore.acquire({.id = terms["id"], .deadline = wait.deadline}).value();
    return work_with(terms, permit, {}, [&](bool) { return permit.release(); });
  }
  if (kind == "leadership") {
    Election election(session, terms["name"]);
    Leadership term = election.campaign(terms["id"], wait).value();
    return work_with(terms, term, term.fence(), [&](bool) { return term.resign(); });
  }
  if (kind == "task") return hold_task(client, session, terms);
  if (kind == "shard") return hold_shard(session, terms);
  return hold_once(session, terms);
}

template <class Lockable, class Outer>
Result<void> nest(Session& session, const Order& terms) {
  Lockable mutex(session, terms["name"]);
  const Outer outer(mutex);
  report("holds 0");
  const std::lock_guard inner(mutex);
  return {};
}

Result<void> take_away(Client& client, const Order& order) {
  const std::string& name = order["name"];
  if (order["kind"] == "permit") return Semaphore::release_holder(client, name, order["id"]);
  if (order["kind"] == "task") return TaskQueue(client, name).remove(order["id"]);
  if (order["kind"] == "once") return Once::retire(client, name);
  const Fence holder{order["fence"].empty() ? 0 : order.number("fence")};
  if (order["kind"] == "leadership") return Election::break_leader(client, name, holder);
  return Mutex::break_holder(client, name, holder);
}

Result<void> act(const Order& order) try {
  Client client = Client::connect(client_options_from_environment().value()).value();
  if (order["verb"] == "take-away") return take_away(client, order);
  const std::chrono::seconds ttl(order.number("ttl"));
  Session session = Session::open(client, {.ttl = ttl, .open_timeout = 20s}).value();
  if (order["verb"] == "hold") return hold(client, session, order);
  if (order["kind"] == "lock") return nest<Mutex, std::lock_guard<Mutex>>(session, order);
  return nest<SharedMutex, std::shared_lock<SharedMutex>>(session, order);
} catch (const Failure& failure) {
  return failure.error();
}

}  // namespace
}  // namespace conclave

int main() {
  const conclave::Result<void> done = conclave::act(conclave::read_order());
  if (!done) std::fprintf(stderr, "%s\n", done.error().message.c_str());
  return done ? 0 : 1;
}
