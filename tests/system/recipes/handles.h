#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "conclave/client/client.h"
#include "conclave/client/raw.h"
#include "conclave/failover/candidate.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/once/once.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/registry.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/shards/shard_member.h"

#include "tests/support/etcd_cluster.h"

namespace conclave::test {

// One handle of each kind that the library has, all in use, with keys that are named after `name`.
struct Handles {
  Handles(Client& client, const std::string& name, const std::string& copy_path)
      : session(Session::open(client, {.ttl = std::chrono::minutes(10)}).value()),
        watcher(client.watch({.key = name})),
        stream(RawClient(client).open("/etcdserverpb.Watch/Watch").value()),
        lock(Mutex(session, name + "-lock").acquire().value()),
        writer(SharedMutex(session, name + "-shared").acquire().value()),
        several(MultiMutex(session, {name + "-a", name + "-b"}).acquire().value()),
        term(Election(session, name + "-term").campaign("me").value()),
        ranked_term(Election(session, name + "-ranked").stand("me", {.priority = 1}).value()),
        observer(Election::observe(client, name + "-nobody")),
        candidate(Candidate::start(client, name + "-candidate", "me", {.session = kLong}).value()),
        permit(Semaphore(session, name, {.limit = SemaphoreLimit{.total = {1}}})
                   .acquire({.id = "me"})
                   .value()),
        run(Once(session, name, {.every = std::chrono::hours(1)}).begin().value().run.value()),
        registry(Registry::open(client, {.session = kLong}).value()),
        registration(registry.announce({.service = name, .id = "1", .address = "h:1"}).value()),
        directory(Directory::open(client, {.service = name + "-none", .copy = copy_path}).value()),
        member(ShardMember::join(session, name, {.name = "me", .join_delay = std::chrono::hours(1)})
                   .value()) {
    EXPECT_TRUE(watcher.next());
    EXPECT_TRUE(observer.next());
    EXPECT_TRUE(registration.wait());
    EXPECT_TRUE(wait_until([this] { return candidate.leads(); }));
  }

  // No lease expires during a test, so a key that goes has been given back.
  static constexpr SessionOptions kLong{.ttl = std::chrono::minutes(10)};

  Session session;
  Watcher watcher;
  RawStream stream;
  Lock lock;
  ReadWriteLock writer;
  MultiLock several;
  Leadership term;
  Leadership ranked_term;
  Observer observer;
  Candidate candidate;
  Permit permit;
  ActiveRun run;
  Registry registry;
  Registration registration;
  Directory directory;
  ShardMember member;
};

}  // namespace conclave::test
