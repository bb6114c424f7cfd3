#include "tests/sim/cluster/run.h"

#include <algorithm>
#include <memory>

#include "tests/sim/cluster/clients/batch_client.h"
#include "tests/sim/cluster/clients/election_clients.h"
#include "tests/sim/cluster/clients/guest_client.h"
#include "tests/sim/cluster/clients/kv_clients.h"
#include "tests/sim/cluster/clients/lease_clients.h"
#include "tests/sim/cluster/clients/lock_clients.h"
#include "tests/sim/cluster/clients/registry_clients.h"
#include "tests/sim/cluster/clients/semaphore_clients.h"
#include "tests/sim/cluster/clients/shard_clients.h"
#include "tests/sim/cluster/clients/turn_call_client.h"
#include "tests/sim/cluster/clients/watch_clients.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/drains.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/operator.h"
#include "tests/sim/cluster/space_keeper.h"
#include "tests/support/raft_config_text.h"
#include "tests/support/whole_walks.h"

namespace conclave::sim {

using namespace std::chrono_literals;

namespace {

constexpr Duration kProgress = 10 * SimNode::kTick * SimNode::kElectionTicks;
constexpr Duration kQuietEnd = 8s;  // longer than any lease lives
// Answers carry revisions, which make the search for an order quick. This limit is for histories in
// which they do not help.
constexpr test::SearchLimits kSearch{.max_configurations = 20'000};

class Run {
 public:
  Run(std::uint64_t seed, const RunOptions& options)
      : options_(options),
        world_(seed),
        trace_(world_, options.trace, options.only_violation),
        plan_(draw_plan(world_, options.nodes)),
        cluster_(world_, trace_, plan_),
        network_(cluster_),
        leases_(cluster_),
        operator_(cluster_, network_),
        space_keeper_(cluster_, network_),
        drains_(cluster_, operator_),
        lease_client_(cluster_, network_, leases_, 1),
        guest_(cluster_, network_),
        turns_(cluster_),
        locks_(cluster_, turns_),
        election_(cluster_, turns_),
        semaphore_(cluster_),
        registry_(cluster_),
        shards_(cluster_),
        batch_client_(cluster_, network_),
        faults_(cluster_, network_, leases_, lease_client_, operator_, drains_) {
    trace_.note("seed ", seed, ", ", plan_.nodes, " nodes");
    for (const Fault fault : plan_.faults) trace_.note("plan: ", name_of(fault));
    if (plan_.has_balancer) trace_.note("plan: the users connect through a balancer");
  }

  // The members hold objects of their callers, so they are destroyed first.
  ~Run() {
    for (SimNode* node : cluster_.nodes()) node->kill();
  }
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  RunResult run() {
    start();
    const Duration calm = kProgress + kQuietEnd;
    advance(std::max<Duration>(options_.length - calm, options_.length / 4));
    const Instant healed = world_.now();
    cluster_.heal();
    locks_.heal();
    election_.heal();
    semaphore_.heal();
    registry_.heal();
    shards_.heal();
    for (const auto& client : turn_callers_) client->heal();
    advance(kProgress);
    check_progress(healed);
    stop();
    advance(kQuietEnd);
    check_end();
    check_one_bad_member();
    return result();
  }

 private:
  void start() {
    cluster_.start();
    if (plan_.has_users) {
      guest_.start();
      while (!guest_.is_ready() && trace_.violations().empty()) advance(10ms);
    }
    const int count = 3 + static_cast<int>(world_.random().below(4));
    for (int i = 0; i < count; ++i) {
      kv_clients_.push_back(std::make_unique<KvClient>(cluster_, network_, knowledge_, i + 1));
      kv_clients_.back()->start();
    }
    lease_client_.start();
    for (int i = 0; i < 2; ++i) {
      more_leases_.push_back(std::make_unique<LeaseClient>(cluster_, network_, leases_, i + 2));
      more_leases_.back()->start();
    }
    for (const char* prefix : {"kv/", "kv/3", "lease/", BatchClient::kPrefix}) {
      watches_.push_back(std::make_unique<WatchClient>(cluster_, prefix));
      watches_.back()->start();
    }
    turns_.start();
    locks_.start();
    election_.start();
    semaphore_.start();
    registry_.start();
    shards_.start();
    for (int i = 0; i < 3; ++i) {
      turn_callers_.push_back(std::make_unique<TurnCallClient>(cluster_, network_, i + 1));
      turn_callers_.back()->start();
    }
    batch_client_.start();
    faults_.start();
    operator_.start();
    space_keeper_.start();
  }

  void stop() {
    for (const auto& client : kv_clients_) client->stop();
    for (const auto& client : more_leases_) client->stop();
    lease_client_.stop();
    guest_.stop();
    locks_.stop();
    election_.stop();
    semaphore_.stop();
    registry_.stop();
    shards_.stop();
    for (const auto& client : turn_callers_) client->stop();
    batch_client_.stop();
    for (const auto& watch : watches_) watch->stop();
  }

  void advance(Duration length) {
    const Instant end = world_.now() + length;
    // The run ends with the first violation; later ones are mostly its consequences.
    while (trace_.violations().empty() && world_.step(end)) {
    }
  }

  void check_progress(Instant healed) {
    if (!trace_.violations().empty()) return;
    if (knowledge_.last_write < healed) {
      trace_.violation("no write got through within ten election timeouts after the faults' end");
      note_members();
    }
    election_.check_progress(healed);
    guest_.check_progress(healed);
  }

  // Amid other faults, a majority is seldom well. So these two also strike once by themselves, and
  // all other members must commit before a lock with the default TTL would be lost.
  void check_one_bad_member() {
    if (!plan_.has(Fault::narrow_path) && !plan_.has(Fault::member_copy)) return;
    advance(30s);  // for so long, a member that has failed as a leader is not chosen again
    SimNode* bad = cluster_.leader();
    const std::vector<SimNode*> nodes = cluster_.nodes();
    if (!trace_.violations().empty() || nodes.size() < 3) return;
    if (bad == nullptr) return trace_.violation("nobody leads at the end");
    const MemberCopy* copy =
        plan_.has(Fault::member_copy) ? &faults_.copy(cluster_.any_node()) : nullptr;
    if (plan_.has(Fault::narrow_path)) faults_.narrow_paths(*bad);
    advance(100ms);
    for (SimNode* node : nodes) {
      if (node != bad) demand_commit(*node, world_.now() + 5s);
    }
    advance(6s);
    if (copy != nullptr && !copy->is_banished()) trace_.violation("a copy of a member goes on");
  }

  void demand_commit(SimNode& node, Instant deadline) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key("~");
    network_.call<etcdserverpb::DeleteRangeRequest, etcdserverpb::DeleteRangeResponse>(
        node, request, deadline - world_.now(), [this, &node, deadline](const auto& reply) {
          // In some plans, the long write alone fills a member's memory.
          if (reply.refusal == api::Refusal::too_many_requests && world_.now() + 100ms < deadline) {
            world_.after(100ms, [this, &node, deadline] { demand_commit(node, deadline); });
          } else if (!reply.ok) {
            trace_.violation("node ", node.id(), " does not commit beside one bad member");
          }
        });
  }

  void note_members() {
    for (const SimNode* node : cluster_.nodes()) {
      if (node->replica() == nullptr) continue;
      const raft::Node& raft = node->replica()->raft();
      trace_.note("node ", node->id(), " is in term ", raft.term(), ", has committed ",
                  raft.log().committed(), " of ", raft.log().last_index(), ", with ",
                  describe(raft.config()), raft.voteless() ? ", voteless" : "",
                  raft.is_halted() ? ", halted" : "");
    }
  }

  void check_end() {
    if (!trace_.violations().empty()) return;
    const Ledger& ledger = cluster_.ledger();
    for (const std::string& value : knowledge_.refused) {
      if (ledger.revision_of_value(value) != 0) {
        trace_.violation("the write of ", value, " was refused, and carried out");
      }
    }
    for (const auto& watch : watches_) watch->check_complete();
    batch_client_.check_kept();
    if (const std::size_t left = ledger.witness().lessor().size(); left != 0) {
      trace_.violation(left, " leases that nobody renews have not expired");
    }
    if (!turns_.queues_are_empty()) trace_.violation("a contender was left behind");
    election_.check_complete();
    semaphore_.check_end();
    guest_.check_end();
    registry_.check_end();
    shards_.check_end();
    for (SimNode* node : cluster_.nodes()) check_member(*node);
    check_linearizability();
  }

  void check_linearizability() {
    const test::Verdict verdict = test::check_etcd_history(knowledge_.history, kSearch);
    if (verdict.answer == test::Verdict::Answer::not_linearizable) {
      trace_.violation("not linearizable: ", verdict.text());
    }
    undecided_ = verdict.answer == test::Verdict::Answer::undecided;
  }

  void check_member(const SimNode& node) {
    const replica::StateMachine& witness = cluster_.ledger().witness();
    if (node.wiped() || witness.membership().find(node.id()) == nullptr) return;
    if (!node.is_running()) return trace_.violation("node ", node.id(), " does not run again");
    const replica::StateMachine& state = node.replica()->state();
    if (state.applied_index() != witness.applied_index()) {
      return trace_.violation("node ", node.id(), " has applied ", state.applied_index(), " of ",
                              witness.applied_index(), " entries");
    }
    const auto hash = mvcc::whole::hash_kv(state.store(), 0);
    const auto expected = mvcc::whole::hash_kv(witness.store(), 0);
    if (digest_of(state) != digest_of(witness) || !hash || hash->hash() != expected->hash()) {
      trace_.violation("node ", node.id(), " differs from the witness at the end");
    }
  }

  RunResult result() {
    RunResult result;
    result.digest = trace_.digest();
    result.violations = trace_.violations();
    Counts& counts = result.counts;
    counts.entries = cluster_.ledger().last_index();
    counts.answered = knowledge_.answered;
    counts.unanswered = knowledge_.unknown;
    for (const auto& watch : watches_) counts.watch_events += watch->event_count();
    counts.leases = leases_.count();
    counts.leases_expired = leases_.expired_count();
    for (SimNode* node : cluster_.nodes()) counts.starts += (node->lives() + 1) / 2;
    counts.turns = turns_.granted_count();
    for (const auto& client : turn_callers_) counts.called_turns += client->turn_count();
    counts.guarded_writes = turns_.write_count();
    counts.permits = semaphore_.granted_count();
    counts.directory_views = registry_.view_count();
    counts.shards = shards_.begun_count();
    counts.leader_changes = election_.change_count();
    counts.observed = election_.heard_count();
    counts.allowed = guest_.allowed_count();
    counts.refused = guest_.refused_count();
    counts.drains = drains_.count();
    counts.calm_drains = drains_.calm_count();
    counts.undecided = undecided_ ? 1 : 0;
    counts.terms = cluster_.ledger().witness().applied_term();
    return result;
  }

  const RunOptions options_;
  World world_;
  Trace trace_;
  const Plan plan_;
  Cluster cluster_;
  ClientNetwork network_;
  Leases leases_;
  Operator operator_;
  SpaceKeeper space_keeper_;
  Drains drains_;
  LeaseClient lease_client_;
  GuestClient guest_;
  TurnChecker turns_;
  LockClients locks_;
  ElectionClients election_;
  SemaphoreClients semaphore_;
  RegistryClients registry_;
  ShardClients shards_;
  BatchClient batch_client_;
  Faults faults_;
  Knowledge knowledge_;
  std::vector<std::unique_ptr<KvClient>> kv_clients_;
  std::vector<std::unique_ptr<LeaseClient>> more_leases_;
  std::vector<std::unique_ptr<WatchClient>> watches_;
  std::vector<std::unique_ptr<TurnCallClient>> turn_callers_;
  bool undecided_ = false;
};

}  // namespace

Counts& Counts::operator+=(const Counts& other) {
  entries += other.entries;
  answered += other.answered;
  unanswered += other.unanswered;
  watch_events += other.watch_events;
  leases += other.leases;
  leases_expired += other.leases_expired;
  starts += other.starts;
  turns += other.turns;
  called_turns += other.called_turns;
  guarded_writes += other.guarded_writes;
  permits += other.permits;
  directory_views += other.directory_views;
  shards += other.shards;
  leader_changes += other.leader_changes;
  observed += other.observed;
  allowed += other.allowed;
  refused += other.refused;
  drains += other.drains;
  calm_drains += other.calm_drains;
  undecided += other.undecided;
  terms += other.terms;
  return *this;
}

RunResult run_seed(std::uint64_t seed, const RunOptions& options) {
  return Run(seed, options).run();
}

}  // namespace conclave::sim
