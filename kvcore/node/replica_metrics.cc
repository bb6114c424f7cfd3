#include "conclave/node/replica_metrics.h"

#include <string>

#include "conclave/base/bytes.h"

namespace conclave::server {
namespace {

void write_members(const replica::Replica& replica, MetricsText& text) {
  const raft::Node& raft = replica.raft();
  const std::string self = hex(raft.id());
  text.begin("etcd_server_id", "gauge", "Always 1; the label is the id of this member.");
  text.add({{"server_id", self}}, 1);
  text.gauge("etcd_server_has_leader", "Whether this member knows a leader.",
             replica.has_leader() ? 1 : 0);
  text.gauge("etcd_server_is_leader", "Whether this member is the leader.",
             raft.role() == raft::Role::leader ? 1 : 0);
  text.begin("conclave_raft_leader", "gauge", "Whether this member leads, with its cluster's id.");
  text.add({{"cluster_id", hex(replica.cluster_id())}, {"member_id", self}},
           raft.role() == raft::Role::leader ? 1 : 0);
  text.gauge("etcd_server_is_learner", "Whether this member is a learner.",
             raft.config().is_learner(raft.id()) ? 1 : 0);
  text.gauge("conclave_missing_peer_links",
             "Running voters with which this member has no connection in either direction.",
             replica.missing_links());
  text.begin("etcd_network_known_peers", "gauge", "Other members.");
  for (const replica::Member& member : replica.state().membership().all()) {
    if (member.id != raft.id()) text.add({{"Local", self}, {"Remote", hex(member.id)}}, 1);
  }
}

// The index counts whole blocks of keys, so this is quick also in a large store.
std::int64_t existing_keys(const mvcc::Store& store) {
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(all.key());
  all.set_count_only(true);
  const auto counted = store.range(all);
  return counted ? counted->count() : 0;
}

void write_state(const replica::StateMachine& state, MetricsText& text) {
  const replica::StateMachine::Totals& totals = state.totals();
  text.counter("etcd_mvcc_put_total", "Keys written.", totals.puts);
  text.counter("etcd_mvcc_delete_total", "Keys deleted.", totals.deletes);
  text.counter("etcd_mvcc_txn_total", "Transactions that write.", totals.transactions);
  text.gauge("etcd_debugging_mvcc_current_revision", "Revision of the store.",
             state.store().current_revision());
  text.gauge("etcd_debugging_mvcc_keys_total", "Keys that exist.", existing_keys(state.store()));
  text.gauge("conclave_keys", "Keys, including deleted ones that are not compacted.",
             state.store().key_count());
  text.gauge("etcd_debugging_mvcc_compact_revision", "Oldest revision that can be read.",
             state.store().compact_revision());
  text.gauge("etcd_debugging_auth_revision", "Revision of users and roles.",
             state.accounts().revision());
  const lease::Lessor& lessor = state.lessor();
  text.gauge("conclave_leases", "Leases; each session has one.", lessor.size());
  text.counter("etcd_debugging_server_lease_expired_total", "Leases that expired.",
               totals.expired_leases);
  text.gauge("conclave_locks_held", "Locks and leaderships that are held.", lessor.locks().held());
  text.gauge("conclave_locks_waited_for", "Clients that wait for a lock or leadership.",
             lessor.locks().waiting());
}

}  // namespace

void write_metrics(const replica::Replica& replica, MetricsText& text) {
  write_members(replica, text);
  text.counter("etcd_server_proposals_committed_total",
               "Index of the last entry that is committed.", replica.raft().log().committed());
  text.counter("etcd_server_proposals_applied_total", "Index of the last entry that is applied.",
               replica.state().applied_index());
  text.counter("etcd_server_proposals_failed_total", "Writes that timed out.",
               replica.timed_out_writes());
  text.gauge("etcd_server_proposals_pending", "Writes that wait to be applied.",
             replica.pending_writes());
  text.gauge("conclave_member_stalled",
             "Whether this member's disk hangs, or it cannot commit or apply entries.",
             replica.stall().any() ? 1 : 0);
  write_state(replica.state(), text);
  text.gauge("etcd_debugging_mvcc_watcher_total", "Watchers of all streams.",
             replica.watches().watcher_count());
}

}  // namespace conclave::server
