#include "conclave/server/node.h"

#include <algorithm>
#include <utility>

#include "conclave/replica/cluster_start.h"
#include "conclave/server/core_thread.h"
#include "conclave/server/identity.h"
#include "conclave/server/member_texts.h"

namespace conclave::server {
namespace {

// The log of a new cluster begins after this position.
constexpr raft::LogPosition kBeginning{1, 1};

replica::Options replica_options(const NodeOptions& options, const Identity& identity,
                                 std::uint64_t incarnation) {
  replica::Options result;
  result.cluster_id = identity.cluster_id;
  result.self.id = identity.member_id;
  result.self.name = options.name;
  result.self.peer_urls = options.peer_urls;
  result.self.client_urls = options.client_urls;
  result.self.data_incarnation = identity.data_incarnation;
  result.initial_members = initial_members(options);
  if (result.initial_members.size() == 1) result.initial_members = {result.self};
  result.joins = identity.joined;
  result.pre_vote = options.pre_vote;
  result.strict_reconfig_check = options.strict_reconfig_check;
  result.max_learners = options.max_learners;
  result.corrupt_check_interval = options.corrupt_check_interval;
  result.initial_corrupt_check = options.initial_corrupt_check;
  result.incarnation = incarnation;
  result.tick = options.heartbeat_interval;
  result.election_ticks = static_cast<int>(options.election_timeout / options.heartbeat_interval);
  result.request_timeout = std::chrono::seconds(5) + 2 * options.election_timeout;
  result.max_txn_operations = options.max_txn_operations;
  result.max_watch_streams = options.max_watch_streams;
  result.max_watchers_per_stream = options.max_watchers_per_stream;
  result.max_request_bytes = options.max_request_bytes;
  result.quota_bytes = options.quota_bytes;
  result.retention.age = options.history_retention;
  result.retention.revisions = options.history_revisions;
  result.retention.yields_to_quota = options.history_yields_to_quota;
  result.progress_interval = options.watch_progress_interval;
  result.token_time_to_live = options.token_time_to_live;
  result.signed_tokens = options.signed_tokens;
  return result;
}

// The state of a member on its disks, while it is being opened.
struct Found {
  Identity identity;
  std::shared_ptr<lmdb::Store> store;
  std::unique_ptr<wal::Disk> disk;
  wal::Recovered recovered;
  bool repairs = false;
  bool is_forced = false;  // --force-new-cluster applies to this start
  std::unique_ptr<replica::Replica> replica;
};

Result<void> open_log(const DataDirectory& directory, std::optional<raft::Index> applied_index,
                      Found& found) {
  found.disk = std::make_unique<wal::PosixDisk>();
  wal::Options options;
  options.metadata = encode(found.identity);
  options.applied_index = applied_index;
  Result<wal::Recovered> recovered = wal::Log::open(*found.disk, directory.log(), options);
  if (!recovered) return recovered.error();
  found.recovered = *std::move(recovered);
  const Result<Identity> identity = decode_identity(found.recovered.metadata, directory.log());
  if (!identity) return identity.error();
  if (found.identity.member_id == 0) found.identity = *identity;
  if (identity->member_id != found.identity.member_id) {
    return Error{Errc::refused, directory.path() + " holds the log of another member"};
  }
  return {};
}

// Removes all entries of the log; the next one will follow `position`.
Result<void> restart_log(Found& found, raft::LogPosition position) {
  wal::Recovered& recovered = found.recovered;
  if (auto restarted = recovered.log->restart_after(position.index, position.term); !restarted) {
    return restarted;
  }
  if (auto synced = recovered.log->sync(); !synced) return synced.error();
  recovered.entries.clear();
  recovered.previous_index = position.index;
  recovered.previous_term = position.term;
  return {};
}

Result<void> commit_durably(const mvcc::Batch& batch, mvcc::Storage& store) {
  const Result<void> committed = store.commit(batch);
  return committed ? store.sync() : committed;
}

void notify(const NodeOptions& options, const std::string& text) {
  if (options.notice) options.notice(text);
}

// Opens store and log, and checks that they fit together.
Result<void> open_both(const NodeOptions& options, const DataDirectory& directory, Found& found) {
  if (!options.wal_dir.empty()) {
    if (Result<void> placed = directory.place_log(options.wal_dir); !placed) return placed;
  }
  const auto installed = directory.resume_installation();
  if (!installed) return installed.error();
  auto store = lmdb::Store::open(directory.store());
  if (!store) return store.error();
  found.store = *std::move(store);
  const Result<raft::Index> applied = replica::StateMachine::stored_index(*found.store);
  if (!applied) return applied.error();
  // Founding members all start from the same state, as if from a snapshot before the first entry;
  // members that join later receive a real snapshot. A founder writes that start position to the
  // log before the store's first commit.
  const bool is_founder_without_store = *applied == 0 && !found.identity.joined && !*installed;
  const bool known = !*installed && !is_founder_without_store;
  const auto applied_index = known ? std::optional(*applied) : std::nullopt;
  if (Result<void> opened = open_log(directory, applied_index, found); !opened) return opened;
  wal::Recovered& recovered = found.recovered;
  if (*installed) {
    if (recovered.previous_index != (*installed)->index) {
      if (Result<void> restarted = restart_log(found, **installed); !restarted) return restarted;
    }
    return directory.end_installation();
  }
  if (is_founder_without_store && recovered.previous_index > kBeginning.index) {
    return Error{Errc::corrupt, "the store in " + directory.path() + " is empty, but the log " +
                                    "begins after index " +
                                    std::to_string(recovered.previous_index)};
  }
  const bool untouched = *applied == 0 && recovered.previous_index == 0 &&
                         recovered.entries.empty() && recovered.hard_state == raft::HardState{};
  if (!is_founder_without_store || found.repairs) return {};
  if (options.bootstrap_error) return *options.bootstrap_error;
  if (untouched) {
    if (Result<void> restarted = restart_log(found, kBeginning); !restarted) return restarted;
  }
  // This member has no data that --force-new-cluster could keep. Marks the option as carried out,
  // so that later starts with it leave this cluster unchanged.
  if (found.is_forced) {
    if (Result<void> marked = directory.mark_alone(); !marked) return marked;
    found.is_forced = false;
  }
  const std::vector<replica::Member> members =
      replica_options(options, found.identity, 0).initial_members;
  return commit_durably(*replica::begin_cluster(*found.store, members, kBeginning), *found.store);
}

// Whether this start has to carry out --force-new-cluster. It is carried out only once while the
// option is set: the next start must not give up members that were added afterwards.
Result<bool> is_to_be_forced(const NodeOptions& options, const DataDirectory& directory) {
  if (!options.force_new_cluster) {
    const Result<void> unmarked = directory.unmark_alone();
    return unmarked ? Result<bool>(false) : unmarked.error();
  }
  const Result<bool> was_forced = directory.is_marked_alone();
  if (was_forced && *was_forced) {
    notify(
        options,
        "--force-new-cluster was carried out at an earlier start and changes nothing now: remove "
        "it from the flags. To give up the other members once more, start once without it, or "
        "remove " +
            directory.alone());
  }
  return was_forced ? Result<bool>(!*was_forced) : was_forced;
}

Result<void> force_new_cluster(const NodeOptions& options, const DataDirectory& directory,
                               Found& found) {
  const Result<replica::Membership> before = replica::StateMachine::stored_membership(*found.store);
  if (!before) return before.error();
  if (found.repairs) {
    return Error{Errc::refused,
                 "--force-new-cluster: this member was damaged and does not have all data again; "
                 "use it for another member, or restore a snapshot"};
  }
  if (before->empty()) {
    notify(options,
           "--force-new-cluster changes nothing: this member has no data yet, and waits for the "
           "others to send them");
    return directory.mark_alone();
  }
  const replica::Member self = replica_options(options, found.identity, 0).self;
  if (before->all().size() > 1 || before->find(self.id) == nullptr) {
    const auto batch =
        replica::go_on_alone(*found.store, found.recovered.entries, self, replica::kRevisionBump);
    if (!batch) return batch.error();
    notify(options,
           "--force-new-cluster: the other members are given up, and this one continues alone with "
           "its data. Never start one of them with its old data again, and remove the "
           "flag");
    if (auto committed = commit_durably(**batch, *found.store); !committed) return committed;
  }
  return directory.mark_alone();
}

// Creates the replica. This reads the whole store, and so also finds damage.
Result<void> make_replica(const NodeOptions& options, Random& random, Found& found) {
  // Never derived from the seed: the incarnation distinguishes the requests of this run from those
  // of earlier runs that are still in the log.
  replica::Options settings = replica_options(options, found.identity, drawn_from_system());
  settings.repairs = found.repairs;
  wal::Recovered& recovered = found.recovered;
  auto replica = replica::Replica::create(std::move(settings), *found.store,
                                          {recovered.hard_state,
                                           {recovered.previous_term, recovered.previous_index},
                                           std::move(recovered.entries)},
                                          random, BootClock::now());
  if (!replica) return replica.error();
  found.replica = *std::move(replica);
  return {};
}

Result<void> open_all(const NodeOptions& options, const DataDirectory& directory, Random& random,
                      Found& found) {
  if (Result<void> opened = open_both(options, directory, found); !opened) return opened;
  if (found.is_forced) {
    if (Result<void> forced = force_new_cluster(options, directory, found); !forced) return forced;
  }
  return make_replica(options, random, found);
}

// Whether the cluster has other members. Prefers the stored membership, since the flags may still
// describe the initial cluster.
bool has_others(const NodeOptions& options, const Found& found) {
  if (found.store != nullptr) {
    const auto membership = replica::StateMachine::stored_membership(*found.store);
    if (membership && !membership->empty()) return membership->all().size() > 1;
  }
  return options.initial_cluster.size() > 1 || found.identity.joined;
}

// Opens log and store. A damaged member puts its data aside and gets everything from the other
// members again. A single member only reports the damage, and changes nothing.
Result<Found> open_disks(const NodeOptions& options, const DataDirectory& directory,
                         Random& random) {
  Found found;
  const Result<Identity> identity = settle_identity(options, directory);
  if (!identity) return identity.error();
  found.identity = *identity;
  const Result<bool> removed = directory.is_removed();
  if (!removed) return removed.error();
  const Result<bool> is_forced = is_to_be_forced(options, directory);
  if (!is_forced) return is_forced.error();
  found.is_forced = *is_forced;
  if (*removed && !found.is_forced) {
    return Error{Errc::refused, "this member was removed from the cluster; its data directory, " +
                                    directory.path() + ", is of no more use: to add the " +
                                    "member anew, begin with an empty one"};
  }
  const Result<bool> repairing = directory.is_repairing();
  if (!repairing) return repairing.error();
  found.repairs = *repairing;
  const Result<std::optional<std::string>> damage = directory.damage();
  if (!damage) return damage.error();
  const Result<void> opened = *damage ? Result<void>(Error{Errc::corrupt, **damage})
                                      : open_all(options, directory, random, found);
  if (opened) return found;
  const bool repairable = opened.error().code == Errc::corrupt && found.identity.member_id != 0 &&
                          !found.is_forced && (*damage || has_others(options, found));
  if (!repairable) return opened.error();
  found.recovered = {};
  found.store.reset();
  const Result<std::string> aside = directory.put_aside();
  if (!aside) return aside.error();
  notify(options, "this member is damaged (" + opened.error().message + "); it was put aside in " +
                      *aside + ", does not vote, and gets everything anew from the others");
  found.repairs = true;
  const Result<void> again = open_all(options, directory, random, found);
  if (!again) return again.error();
  return found;
}

transport::Options link_options(const NodeOptions& options, const Identity& identity) {
  constexpr std::uint64_t kOverheadBytes = 4 << 20;
  transport::Options result;
  result.self = {identity.cluster_id, identity.member_id, identity.data_incarnation};
  result.listen_urls = options.listen_peer_urls;
  result.tls = options.peer_tls;
  result.packet_bytes_max =
      std::max(result.packet_bytes_max, options.max_request_bytes + kOverheadBytes);
  return result;
}

}  // namespace

Result<std::unique_ptr<Node>> Node::start(NodeOptions options, OnFailure on_failure) {
  if (Result<void> readable = check_member_texts(options); !readable) return readable.error();
  DataDirectory directory(options.data_dir);
  if (Result<void> made = directory.make(); !made) return made.error();
  Random random(options.seed != 0 ? options.seed : drawn_from_system());
  Result<Found> found = open_disks(options, directory, random);
  if (!found) return found.error();
  const Identity identity = found->identity;

  const bool listens = !options.listen_peer_urls.empty() &&
                       (!options.listens_only_for_others || has_others(options, *found));
  // A member that waits for its first snapshot knows the others only from this list.
  replica::Membership others;
  if (listens && (found->repairs || identity.joined)) {
    const auto stored = replica::StateMachine::stored_membership(*found->store);
    if (!stored) return stored.error();
    if (stored->empty()) {
      Result<ClusterDescription> described = ask_others(options);
      if (!described) return described.error();
      others = std::move(described->membership);
    }
  }

  CoreThread::Parts parts{.replica = std::move(found->replica),
                          .store = std::move(found->store),
                          .disk = std::move(found->disk),
                          .log = std::move(found->recovered.log),
                          .tick = options.heartbeat_interval,
                          .queue_length_max = options.max_waiting_requests,
                          .directory = directory,
                          .repairs = found->repairs,
                          .notice = options.notice,
                          .passwords = {options.bcrypt_cost, options.signed_tokens}};
  auto core = std::make_unique<CoreThread>(std::move(parts), std::move(on_failure));
  if (listens) {
    const Result<void> connected = core->connect(link_options(options, identity), others);
    if (!connected) return connected.error();
  } else if (!options.listen_peer_urls.empty()) {
    core->connect_later(link_options(options, identity));
  }
  return std::unique_ptr<Node>(std::move(core));
}

}  // namespace conclave::server
