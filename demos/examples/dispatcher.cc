// A leader hands the jobs below "jobs/" to registered workers. A job's value names its worker. Any
// process may die, or start during an outage. dispatcher.py is the same program in Python.

#include <chrono>
#include <iostream>
#include <stop_token>
#include <string>

#include <conclave/base/stop.h>
#include <conclave/cache/key_cache.h>
#include <conclave/client/client.h>
#include <conclave/failover/candidate.h>
#include <conclave/lock/mutex.h>
#include <conclave/registry/balancer.h>
#include <conclave/registry/directory.h>
#include <conclave/registry/registry.h>
#include <conclave/semaphore/semaphore.h>

using namespace std::chrono_literals;
using conclave::Result;

constexpr conclave::SessionOptions kSession{.ttl = 5s, .open_timeout = 24h, .lasting = true};

void report(const conclave::Error& error) {
  std::cerr << error.message + "\n";
}

// Gives each job that has no living worker to one that lives.
Result<void> assign(const conclave::Leadership& term, const conclave::KeyView& jobs,
                    const conclave::DirectoryView& directory) {
  const auto workers = directory.service("workers");
  conclave::Balancer balancer;
  for (const conclave::KeyValue* job : jobs.list()) {
    if (workers->find(job->value)) continue;
    const conclave::Pick worker = balancer.pick(workers);
    if (!worker) break;
    // The job may have been finished since the cache saw it, and the worker may have died.
    auto done = term.txn()
                    .when(conclave::modified_at(job->key, job->mod_revision))
                    .when(worker.known()->still_registered())
                    .then(conclave::Put{.key = job->key, .value = worker->id})
                    .commit();
    if (!done && done.error().code != conclave::Errc::mismatch) return done.error();
  }
  return {};
}

Result<void> lead(conclave::Client& client, const conclave::KeyCache& jobs, const std::string& name,
                  const std::stop_token& stop) {
  auto directory = conclave::Directory::open(client, {.service = "workers", .in_background = true});
  if (!directory) return directory.error();
  conclave::CandidateOptions options{.session = kSession, .on_trouble = report};
  options.while_leading = [&](const auto& term, const std::stop_token& over) -> Result<void> {
    std::cout << name + " leads\n";
    // The cache may still lack the last assignments of the former leader.
    if (auto synced = jobs.sync(over); !synced) return synced.error();
    while (conclave::sleep_for(100ms, over)) {
      if (!directory->view()) continue;
      if (auto done = assign(term, jobs.view(), *directory->view()); !done) return done;
    }
    return {};
  };
  auto candidate = conclave::Candidate::start(client, "dispatcher", name, options);
  if (!candidate) return candidate.error();
  conclave::sleep_for(std::chrono::hours::max(), stop);
  return candidate->close();
}

// Two jobs run at a time. The lock keeps a job's new worker waiting for the former one.
Result<void> run(conclave::Client& client, conclave::Session& session, const std::string& job,
                 const std::string& name, const std::stop_token& stop) {
  auto permit = conclave::Semaphore(session, "slots", {.initial_limit = 2}).acquire(stop);
  if (!permit) return permit.error();
  auto lock = conclave::Mutex(session, "running/" + job).acquire(stop);
  if (!lock) return lock.error();
  auto stored = client.get(job);
  if (!stored) return stored.error();
  if (stored->kvs.empty()) return {};
  std::cout << name + " begins " + job + "\n";
  const conclave::EitherStop lost_or_stopped(lock->lost(), stop);
  if (!conclave::sleep_for(500ms, lost_or_stopped.token())) return {};  // This stands for the job.
  std::cout << name + " ends " + job + "\n";
  auto done = lock->txn()
                  .then(conclave::Delete{.key = job})
                  .then(conclave::Put{.key = "done/" + job, .value = name})
                  .commit_and_release();
  if (!done) return done.error();
  return permit->release();
}

Result<void> work(conclave::Client& client, const conclave::KeyCache& jobs, const std::string& name,
                  const std::stop_token& stop) {
  auto session = conclave::Session::open(client, kSession, stop);
  if (!session) return session.error();
  auto registry = conclave::Registry::open(client, {.session = kSession});
  if (!registry) return registry.error();
  auto listed = registry->announce({.service = "workers", .id = name, .address = name});
  if (!listed) return listed.error();
  while (conclave::sleep_for(100ms, stop)) {
    if (!jobs.status().current) continue;
    const conclave::KeyView view = jobs.view();
    for (const conclave::KeyValue* job : view.list()) {
      if (job->value != name) continue;
      // A job that fails stays in the list, so the next round takes it up again.
      if (auto done = run(client, *session, job->key, name, stop); !done) report(done.error());
    }
  }
  return listed->withdraw();
}

Result<void> serve(const std::string& endpoint, bool leads, const std::string& name) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  auto jobs =
      conclave::KeyCache::open(*client, {.key = "jobs/", .prefix = true, .in_background = true});
  if (!jobs) return jobs.error();
  return (leads ? lead : work)(*client, *jobs, name, conclave::stop_on_signals());
}

int main(int argc, char** argv) {
  const std::string role = argc == 4 ? argv[2] : "";
  if (role != "lead" && role != "work") {
    std::cerr << "usage: dispatcher ENDPOINT lead|work ADDRESS\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = serve(argv[1], role == "lead", argv[3]);
  if (!done) report(done.error());
  return done ? 0 : 1;
}
