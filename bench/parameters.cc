#include "conclave/bench/parameters.h"

namespace conclave::bench {
namespace {

constexpr Parameter kParameters[] = {
    {"value-bytes", 256, 256, "size of a value; keys have 8 bytes"},
    {"members", 3, 3, "of the clusters of W20, W32 and W33"},
    {"w1-operations", 4'000, 200, "puts of the one client"},
    {"w2-keys", 100'000, 1'000, "different keys that are put"},
    {"w2-operations-100", 60'000, 2'000, "puts by 100 clients on 10 connections"},
    {"w2-operations-1000", 100'000, 4'000, "puts by 1000 clients on 50 connections"},
    {"w3-keys", 100'000, 1'000, "keys in the store"},
    {"w3-operations", 6'000, 200, "ranges of the one client, for each kind"},
    {"w4-keys", 100'000, 2'000, "keys in the store"},
    {"w4-operations", 30'000, 4'000, "ranges by 1000 clients on 50 connections, for each kind"},
    {"w4-prefix-keys", 1'000, 100, "keys of one ranged prefix"},
    {"w4-prefix-operations", 1'000, 100, "ranges of that prefix by 16 clients"},
    {"w5-keys", 100'000, 1'000, "keys of the transactions that hardly ever meet"},
    {"w5-hot-keys", 10, 10, "keys of the transactions that often meet"},
    {"w5-operations", 20'000, 2'000, "transactions by 100 clients, for each kind"},
    {"w6-connections", 100, 10, "connections, with 10 streams each"},
    {"w6-watchers", 10, 5, "watchers on each stream, all of one prefix"},
    {"w6-steady-puts", 15, 5, "puts below that prefix that leave the server time"},
    {"w6-steady-puts-per-second", 3, 5, "at which rate they come"},
    {"w6-puts", 50, 20, "puts faster than all their events can be delivered"},
    {"w6-puts-per-second", 100, 100, "at which rate they come"},
    {"w7-puts", 2'000, 200, "puts that the one watcher sees"},
    {"w7-puts-per-second", 1'000, 500, "at which rate they come"},
    {"w8-revisions-behind", 100'000, 5'000, "how far back the watcher begins"},
    {"w8-puts-per-second", 5'000, 1'000, "puts meanwhile"},
    {"w8-seconds", 2, 1, "of puts before the watcher comes"},
    {"w8-limit-seconds", 15, 10, "how long the watcher may take; then what was seen counts"},
    {"w9-leases", 20'000, 1'000,
     "leases granted by 100 clients, each followed by a put of its key"},
    {"w10-leases-few", 10'000, 500, "live leases on 1000 streams"},
    {"w10-leases-many", 100'000, 1'000, "live leases on 1000 streams"},
    {"w10-ttl-seconds", 30, 9, "of each; renewed every third of that"},
    {"w10-seconds", 10, 3, "for how long they are kept alive"},
    {"w11-leases", 100'000, 1'000, "leases that nobody renews, each with one key"},
    {"w11-ttl-seconds", 40, 5, "of each; long enough to grant them all and put the keys"},
    {"w11-limit-seconds", 300, 30, "how long to wait for the last key to go"},
    {"w15-kills", 20, 2, "kills of the leader, for each setting of the timers"},
    {"w15-stops", 10, 1, "SIGSTOPs of the leader, for each setting of the timers"},
    {"w15-heartbeat-ms", 100, 100, "--heartbeat-interval of both servers"},
    {"w15-election-ms", 1'000, 1'000, "--election-timeout of both servers"},
    {"w15-fast-heartbeat-ms", 20, 20, "the same in the rows with fast timers"},
    {"w15-fast-election-ms", 150, 150, "the same in the rows with fast timers"},
    {"w15-clients", 8, 4, "clients that put at all members in turn"},
    {"w15-pause-ms", 10, 10, "of a client between a put that was accepted and the next"},
    {"w15-attempt-ms", 50, 200, "after which, at most, a put is tried at the next member"},
    {"w15-settle-ms", 300, 50, "from when all have caught up to the next fault"},
    {"w16-permits", 10, 10, "of the semaphore"},
    {"w16-waiters-max", 1'000, 10, "leaves out the rows in which more processes wait"},
    {"w16-handovers", 2'000, 200, "permits that go from one process to another, in each row"},
    {"w17-instances", 10'000, 1'000, "announced, 500 from each process"},
    {"w17-directories", 50, 5, "that follow all of them"},
    {"w17-changes", 4'000, 100, "of instances, one after the other"},
    {"w17-changes-per-second", 200, 200, "at which rate they come"},
    {"w18-keys", 1'000'000, 20'000, "keys in the store, one revision each (W18 and W19)"},
    {"w20-keys", 100'000, 1'000, "different keys that are put, and as many that are read"},
    {"w20-operations-1", 4'000, 200, "puts of one client, on the leader and through a follower"},
    {"w20-operations-100", 30'000, 2'000, "puts by 100 clients on 10 connections, the same"},
    {"w20-ranges", 30'000, 4'000, "ranges by 1000 clients on 50 connections"},
    {"w22-keys", 100'000, 1'000, "different keys that are put, and as many that are read"},
    {"w22-puts", 30'000, 2'000, "puts by 100 clients on 10 connections"},
    {"w22-ranges", 30'000, 4'000, "ranges by 1000 clients on 50 connections"},
    {"w23-keys", 100'000, 1'000, "different keys that are put, and as many that are read"},
    {"w23-puts", 30'000, 2'000, "puts by 100 clients on 10 connections"},
    {"w23-ranges", 30'000, 4'000, "ranges by 1000 clients on 50 connections"},
    {"w24-connections", 10'000, 100, "connections, each with one watcher"},
    {"w24-idle-seconds", 15, 1, "from the last watcher's creation until memory is read"},
    {"w25-keys", 1'000'000, 2'000, "in the store; half of them are on one lease"},
    {"w25-large-value-bytes", 1'000'000, 1'000, "of 127 more keys"},
    {"w25-limit-seconds", 60, 60, "how long the costly client waits for its answers"},
    {"w25-afterwards-ms", 4'000, 200, "how long the measurement goes on after that"},
    {"w26-hand-overs", 50, 3, "from one candidate to the next"},
    {"w26-failures", 7, 1, "failed checks, and as many killed machines"},
    {"w27-hosts", 10'000, 200, "of a rollout; a tenth of them in the row before"},
    {"w27-at-once", 100, 5, "its limit"},
    {"w27-instances", 300, 15, "of the service that the guarded rows keep up"},
    {"w27-window-hosts", 5'000, 50, "that wait for a window"},
    {"w27-settle-seconds", 300, 0, "until these begin their occasional reads"},
    {"w27-idle-seconds", 60, 1, "for how long the server's processor time is measured then"},
    {"w28-services", 1'000, 20, "of 100 instances each"},
    {"w28-subscribers", 1'000, 50, "blocking queries; a tenth of them of the changed service"},
    {"w28-changes", 300, 10, "of one instance, with 10 services and again with all"},
    {"w29-services", 1'000, 20, "of 100 instances each, in the second row"},
    {"w29-subscribers", 1'000, 50, "a tenth of them follow the service that changes"},
    {"w29-changes", 500, 20, "of one instance, one after the other"},
    {"w29-large-instances", 10'000, 1'000, "of the one service in the last row"},
    {"w29-large-streams", 10'000, 50, "that follow that service"},
    {"w30-waiters", 5'000, 20, "processes that wait for a lock, then for one of 10 permits"},
    {"w30-handovers", 2'000, 50, "from one of them to the next"},
    {"w30-members", 400, 8, "of a group that shares shards"},
    {"w30-shards", 1'600, 32, "of that group"},
    {"w30-instances", 100'000, 500, "that render, dns and mirror follow, 100 in each service"},
    {"w30-changes", 20, 3, "new services, one after the other, for each of these bridges"},
    {"w31-runs", 5, 1, "of each system in each row of W31, W32, W33 and W35, at least"},
    {"w31-runs-max", 25, 1, "a row gets more runs, up to these, until its spread is under a fifth"},
    {"w31-run-ms", 800, 200, "how long each is measured"},
    {"w31-contenders-max", 128, 2, "leaves out the rows with more contenders"},
    {"w31-puts", 500, 20, "of one client before each run, which show the limit of a single lock"},
    {"w31-holders", 1'000, 20, "beside which an admission and a try are measured, as beside 10"},
    {"w31-tries", 200, 10, "simultaneous tries for a semaphore"},
    {"w31-java-seconds", 30, 1, "of load that warms up ZooKeeper and Curator"},
    {"w31-aged-by", 50'000, 50, "turns with one name on etcd, before its row is measured again"},
    {"w31-commands", 51, 3, "runs of conclave lock, and as many of etcdctl lock"},
    {"w31-idle-waiters", 500, 3, "processes of conclave lock that wait"},
    {"w31-idle-ms", 10'000, 200, "for how long the server's processor time is measured then"},
    {"w31-round-trip-us", 2'000, 2'000, "between any two zones of W33"},
    {"w31-sync-us", 1'000, 1'000, "by which W33 delays each sync"},
    {"w34-keys", 100'000, 1'000, "of data, with 1 KiB each"},
    {"w34-instances", 10'000, 200, "half of them in one service, the others in services of 100"},
    {"w34-hosts", 5'000, 100, "of one rollout"},
    {"w34-pages", 100, 12, "that are open"},
    {"w34-changes", 20, 2, "each of an instance, a host and a key"},
    {"w34-rest-seconds", 30, 1, "in which nothing changes"},
    {"w36-runs", 5, 1, "of each system in each row"},
    {"w36-run-ms", 800, 100, "how long each is measured"},
    {"w36-java-seconds", 20, 1, "of load that warms up ZooKeeper and Curator"},
    {"w36-backlog", 10'000, 2'000, "tasks that wait at the start of each run"},
    {"w36-backlog-large", 100'000, 3'000, "the same in the row backlog"},
    {"w36-workers-many", 128, 20, "in the rows workers and wake"},
    {"w36-running", 1'000, 20, "tasks that another worker holds, in the row running"},
    {"w36-retrying", 10'000, 20, "tasks that pause before a retry, in the row retrying"},
    {"soak-puts-per-second", 2'000, 500, "steady puts over 100,000 keys"},
    {"soak-watchers", 1'000, 50, "watchers of one prefix, which gets 10 puts a second"},
    {"soak-leases", 10'000, 200, "leases kept alive, TTL 30"},
    {"soak-compaction-seconds", 10, 2, "time between compactions of all that is past"},
};

}  // namespace

std::span<const Parameter> all_parameters() {
  return kParameters;
}

Parameters::Parameters(bool quick) {
  for (const Parameter& parameter : kParameters) {
    values_.emplace(parameter.name, quick ? parameter.quick : parameter.value);
  }
}

std::string Parameters::text(std::string_view prefix) const {
  std::string text;
  for (const auto& [name, value] : values_) {
    if (!name.starts_with(prefix)) continue;
    if (!text.empty()) text += ' ';
    text += name + '=' + std::to_string(value);
  }
  return text;
}

}  // namespace conclave::bench
