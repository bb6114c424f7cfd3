// A service holds a lock, a leadership, a permit and a registration, and knows only one address.
// The member behind that address is killed, frozen or cut off, while the other two stay healthy.

#include <chrono>
#include <cstdint>
#include <limits>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/client/client.h"
#include "conclave/election/election.h"
#include "conclave/lock/mutex.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/registry.h"
#include "conclave/semaphore/semaphore.h"

#include "tests/support/conclave_cluster.h"
#include "tests/support/peer_network.h"
#include "tests/system/recipes/tcp_balancer.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::wait_until;
using EventKind = ClientEvent::Kind;

// What a service would write to its log. Thread-safe.
class EventLog {
 public:
  void add(const ClientEvent& event) {
    const std::lock_guard lock(mutex_);
    events_.push_back(event);
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    events_.clear();
  }
  std::vector<std::string> lines(EventKind kind) const {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> found;
    for (const ClientEvent& event : events_) {
      if (event.kind == kind) found.push_back(event.message);
    }
    return found;
  }
  std::string text() const {
    const std::lock_guard lock(mutex_);
    std::string all = "the service's log:\n";
    for (const ClientEvent& event : events_) all += "  " + event.message + "\n";
    return all;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<ClientEvent> events_;
};

// All its sessions have the default TTL.
struct Service {
  Service(const std::string& endpoint, EventLog& log)
      : client(Client::connect({.endpoints = {endpoint},
                                .on_event = [&log](const ClientEvent& event) { log.add(event); }})
                   .value()),
        session(Session::open(client, {.open_timeout = 60s}).value()),
        lock(Mutex(session, "lock").acquire().value()),
        term(Election(session, "election").campaign("me").value()),
        permit(Semaphore(session, "semaphore", {.limit = SemaphoreLimit{.total = {1}}})
                   .acquire({.id = "me"})
                   .value()),
        registry(Registry::open(client).value()),
        registration(registry.announce({.service = "web", .id = "1", .address = "h:1"}).value()),
        directory(Directory::open(client, {.service = "web", .open_timeout = 60s}).value()) {}

  bool holds_all() const { return lock.valid() && term.valid() && permit.valid(); }
  bool writes() const {
    const Put put{.key = "work", .value = "done"};
    return lock.txn().then(put).commit() && term.txn().then(put).commit() &&
           permit.txn().then(put).commit();
  }
  bool finds_itself_at(const std::string& address) const {
    const auto web = directory.view()->service("web");
    const InstancePointer found = web ? web->find("1") : nullptr;
    return found && found->instance.address == address;
  }

  Client client;
  Session session;
  Lock lock;
  Leadership term;
  Permit permit;
  Registry registry;
  Registration registration;
  Directory directory;
};

class OneAddressTest : public ::testing::Test {
 protected:
  enum class Fault : std::uint8_t { kill, freeze, cut_off };

  // Leads all connections of both clients to `member`.
  void connect_to(std::size_t member, Service& service) {
    for (test::TcpBalancer* balancer : {&balancer_, &watchers_balancer_}) {
      balancer->prefer(member, std::numeric_limits<int>::max());
      balancer->close_connections();
    }
    ASSERT_TRUE(
        wait_until([&] { return service.client.renew(service.session.lease()).has_value(); }));
    expect_progress(service);
  }

  void strike(Fault fault, std::size_t member) {
    // The balancers hand out the bad member twice more, and then at every third connection.
    balancer_.prefer(member, 2);
    watchers_balancer_.prefer(member, 2);
    if (fault == Fault::kill) cluster_.kill(member);
    if (fault == Fault::freeze) cluster_.pause(member);
    if (fault == Fault::cut_off) network_.isolate(member, test::PeerNetwork::Wire::stalled);
  }

  void mend(Fault fault, std::size_t member) {
    if (fault == Fault::kill) cluster_.start(member);
    if (fault == Fault::freeze) cluster_.resume(member);
    if (fault == Fault::cut_off) network_.heal();
    ASSERT_TRUE(cluster_.wait_until_ready(60s)) << cluster_.recent_output();
  }

  // The service writes under each of its holdings, and the watches of both clients deliver.
  void expect_progress(Service& service) {
    EXPECT_TRUE(wait_until([&] { return !service.holds_all() || service.writes(); }))
        << log_.text();
    Instance moved = service.registration.instance();
    moved.address = "h:" + std::to_string(++step_);
    EXPECT_TRUE(service.registration.set(moved));
    EXPECT_TRUE(wait_until([&] { return service.finds_itself_at(moved.address); })) << log_.text();
    EXPECT_TRUE(wait_until([&] { return service.client.put("step", moved.address).has_value(); }));
    const auto has_seen_step = [&] {
      const Result<WatchNotice> notice = watcher_.next({}, 100ms);
      return notice && !notice->events.empty() && notice->events.back().kv.value == moved.address;
    };
    EXPECT_TRUE(wait_until(has_seen_step, 60s)) << "the client that only watches is stuck";
  }

  void expect_survival(Service& service, Fault fault, std::size_t member, bool member_leads) {
    ASSERT_TRUE(cluster_.make_leader(member_leads ? member : (member + 1) % cluster_.size()));
    ASSERT_NO_FATAL_FAILURE(connect_to(member, service));
    log_.clear();
    const ClientCounters before = service.client.counters();
    strike(fault, member);
    // The service makes no call meanwhile, so its renewals alone have to find a healthy member.
    const Instant outlasted = BootClock::now() + SessionOptions().ttl;
    wait_until([&] { return !service.holds_all() || BootClock::now() > outlasted; });
    ASSERT_TRUE(service.holds_all()) << log_.text() << cluster_.recent_output();
    expect_progress(service);

    std::string cause = fault == Fault::kill ? "has broken" : "has not answered in time|no leader";
    // A current gRPC breaks the connection over an unanswered ping, maybe before a renewal is late.
    if (fault == Fault::freeze) cause += "|has broken";
    EXPECT_THAT(log_.lines(EventKind::disconnected),
                testing::Contains(testing::ContainsRegex(cause)));
    EXPECT_THAT(log_.lines(EventKind::connected),
                testing::Contains("connected again to " + balancer_.endpoint()));
    EXPECT_LE(log_.lines(EventKind::retry).size(), 10U) << log_.text();
    EXPECT_THAT(log_.lines(EventKind::session_lost), testing::IsEmpty());
    EXPECT_GT(service.client.counters().reconnections, before.reconnections);
    EXPECT_GT(service.client.counters().retries, before.retries);
    EXPECT_LE(balancer_.accepted(), 60U) << log_.text();
    // Calls, renewals and watches may each have stayed on a connection of their own.
    EXPECT_TRUE(wait_until([&] { return balancer_.open_connections() <= 3; }));
    mend(fault, member);
  }

  // The revisions at which the service's instance and its other keys were created.
  std::vector<std::int64_t> births_of_leased_keys() {
    Result<GetResult> all = Error{Errc::timed_out, "not read"};
    const Get everything{.key = std::string(1, '\0'), .range_end = std::string(1, '\0')};
    wait_until([&] { return (all = cluster_.client().get(everything)).has_value(); });
    std::vector<std::int64_t> births;
    for (const KeyValue& kv : all.value().kvs) {
      if (kv.lease != 0) births.push_back(kv.create_revision);
    }
    return births;
  }

  test::PeerNetwork network_;
  test::ConclaveCluster cluster_{3, {100, 1000}, &network_};
  test::TcpBalancer balancer_{cluster_.endpoints()};
  test::TcpBalancer watchers_balancer_{cluster_.endpoints()};
  Client only_watches_ = Client::connect({.endpoints = {watchers_balancer_.endpoint()}}).value();
  Watcher watcher_ = only_watches_.watch({.key = "step", .start_revision = 1});
  EventLog log_;
  int step_ = 1;
};

TEST_F(OneAddressTest, NoSessionIsLostWhileAMajorityIsHealthy) {
  ASSERT_TRUE(cluster_.wait_until_ready(60s)) << cluster_.recent_output();
  Service service(balancer_.endpoint(), log_);
  ASSERT_TRUE(service.registration.wait());
  // The instance's presence record is written a moment later.
  ASSERT_TRUE(wait_until([&] { return births_of_leased_keys().size() == 5; }));
  const std::vector<std::int64_t> births = births_of_leased_keys();

  const std::vector<std::pair<Fault, bool>> faults{{Fault::kill, true},
                                                   {Fault::freeze, false},
                                                   {Fault::cut_off, false},
                                                   {Fault::freeze, true},
                                                   {Fault::cut_off, true}};
  for (std::size_t i = 0; i < faults.size(); ++i) {
    SCOPED_TRACE("fault " + std::to_string(i));
    const auto [fault, member_leads] = faults[i];
    ASSERT_NO_FATAL_FAILURE(expect_survival(service, fault, i % cluster_.size(), member_leads));
  }
  EXPECT_EQ(births_of_leased_keys(), births) << "a key has expired, and was written again";
  EXPECT_EQ(service.client.counters().lost_sessions, 0);
}

}  // namespace
}  // namespace conclave
