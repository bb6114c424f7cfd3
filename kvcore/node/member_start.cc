#include "conclave/node/member_start.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <optional>
#include <utility>

#include "conclave/base/os/file.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/node/forced_address.h"
#include "conclave/node/restore.h"
#include "conclave/replica/membership/cluster_start.h"
#include "conclave/replica/membership/start_kind.h"
#include "conclave/wal/recovery.h"

namespace conclave::server {
namespace {

using replica::StartKind;
using replica::StateMachine;

void notify(const NodeOptions& options, const std::string& text) {
  if (options.notice) options.notice(text);
}

// Removes all entries of the log; the next one will follow `position`.
Result<void> restart_log(OpenedMember& member, raft::LogPosition position) {
  wal::Recovered& recovered = member.recovered;
  if (auto restarted = recovered.log->restart_after(position.index, position.term); !restarted) {
    return restarted;
  }
  if (auto synced = recovered.log->sync(); !synced) return synced.error();
  recovered.entries.clear();
  recovered.previous_index = position.index;
  recovered.previous_term = position.term;
  return {};
}

// Commits and syncs the batch. A null batch means that there is nothing to commit.
Result<void> commit_durably(const Result<std::shared_ptr<const mvcc::Batch>>& batch,
                            mvcc::Storage& store) {
  if (!batch) return batch.error();
  if (*batch == nullptr) return {};
  const Result<void> committed = store.commit(**batch);
  return committed ? store.sync() : committed;
}

bool changes_members_after(raft::Index index, const std::vector<raft::Entry>& entries) {
  return std::ranges::any_of(entries, [index](const raft::Entry& entry) {
    return entry.index > index && entry.kind == raft::EntryKind::config_change;
  });
}

// Whether this start has to carry out --force-new-cluster. The option acts only once, even if it
// stays set. Otherwise the next start would remove the members that were added since.
Result<bool> is_to_be_forced(const NodeOptions& options, const DataDirectory& directory) {
  if (!options.force_new_cluster) {
    const Result<void> unmarked = directory.clear(Mark::alone);
    return unmarked ? Result<bool>(false) : unmarked.error();
  }
  const Result<bool> was_forced = directory.has(Mark::alone);
  if (was_forced && *was_forced) {
    notify(
        options,
        "--force-new-cluster was carried out at an earlier start and changes nothing now: remove "
        "it from the flags. To give up the other members once more, start once without it, or "
        "remove " +
            directory.path_of(Mark::alone));
  }
  return was_forced ? Result<bool>(!*was_forced) : was_forced;
}

// The revision can be slightly ahead of the clock, for example after a restore on a host with a
// fast clock. The fixed bump would then put fencing tokens twelve days ahead, above the next
// restore's tokens. So bump by one minute, which still covers 60 million writes of the lost
// members.
std::int64_t bump_for_force(const NodeOptions& options, std::int64_t revision) {
  using namespace std::chrono_literals;
  const auto now = std::chrono::system_clock::now();
  const std::int64_t bump = bump_to_time(revision, now);
  if (bump != replica::kRevisionBump) return bump;
  notify(options,
         "--force-new-cluster: the clock is wrong, or the revision is ahead of it, so fences "
         "repeat if another member is or was forced too");
  const auto ahead = std::chrono::microseconds(revision) -
                     std::chrono::floor<std::chrono::microseconds>(now.time_since_epoch());
  const bool is_near = revision >= replica::kRevisionBump && ahead >= 0s && ahead < 24h;
  return is_near ? std::chrono::microseconds(1min).count() : bump;
}

// One start of a member. Errc::corrupt from a step means that the member is damaged.
class Start {
 public:
  Start(const NodeOptions& options, const DataDirectory& directory, const QueryPeers& ask,
        Random& random, const SurveyPeers& survey)
      : options_(options), directory_(directory), ask_(ask), random_(random), survey_(survey) {}

  Result<OpenedMember> run();

 private:
  Result<void> read_marks();
  Result<void> read_identity();
  Result<void> open_all();
  Result<void> open_parts();
  Result<void> open_store();
  Result<void> open_log(std::optional<raft::Index> applied_index);
  Result<void> begin_without_log(const replica::FoundParts& parts);
  Result<void> begin_first();
  Result<void> check_still_empty() const;
  Result<void> begin_recovery(const replica::EmptyStart& start);
  void infer_founders();
  Result<void> build_store();
  raft::Entry forcing_entry(const StateMachine& state, raft::LogPosition last) const;
  Result<void> notice_copy();
  Result<void> force();
  Result<void> force_without_log();
  void note_given_up(const replica::Membership& before);
  Result<void> make_replica();
  std::vector<std::string> urls_for_repair() const;
  Result<void> repair(const Error& damage);
  Result<void> recover_again_if_refused();
  Result<void> find_others();
  Error lacks(const std::string& what) const;
  Error removed() const;

  const NodeOptions& options_;
  const DataDirectory& directory_;
  const QueryPeers& ask_;
  Random& random_;
  const SurveyPeers& survey_;
  OpenedMember member_;
  std::optional<Identity> written_;      // what the file `member` says
  std::optional<LogMetadata> metadata_;  // empty: there is no log
  bool is_known_ = false;                // the directory has revealed the member's identity
  bool is_forced_ = false;               // --force-new-cluster is still to be carried out
};

Error Start::lacks(const std::string& what) const {
  return {Errc::corrupt, "the data directory " + directory_.path() + " has lost " + what};
}

Error Start::removed() const {
  const std::string mark = directory_.path_of(Mark::removed);
  if (const std::string reason = directory_.banishment(); !reason.empty()) {
    return {Errc::refused, "this member stays stopped while " + mark +
                               " exists, and keeps its data, because " + reason};
  }
  return {Errc::refused, "this member was removed from the cluster; its data directory, " +
                             directory_.path() + ", is of no more use: to add the member anew, " +
                             "begin with an empty one"};
}

Result<OpenedMember> Start::run() {
  if (Result<void> read = read_identity(); !read) return read.error();
  if (Result<void> read = read_marks(); !read) return read.error();
  Result<void> opened = open_all();
  if (!opened && opened.error().code == Errc::corrupt && is_known_) {
    opened = repair(Error(opened.error()));
  }
  if (!opened) return opened.error();
  if (Result<void> accepted = recover_again_if_refused(); !accepted) return accepted.error();
  if (Result<void> found = find_others(); !found) return found.error();
  directory_.record_revision(member_.replica->state().store().current_revision());
  return std::move(member_);
}

// The member's identity is stored twice: in the file `member` and in the log's metadata.
Result<void> Start::read_identity() {
  const Result<std::optional<std::string>> file = directory_.read_member();
  if (!file && file.error().code != Errc::corrupt) return file.error();
  if (const std::optional<std::string> bytes = file ? *file : std::nullopt) {
    const Result<Identity> identity = decode_identity(*bytes, directory_.path() + "/member");
    if (!identity) return identity.error();
    written_ = member_.identity = *identity;
  }
  const Result<std::optional<std::string>> stored = directory_.read_log_metadata();
  if (!stored) return stored.error();
  if (const std::optional<std::string>& bytes = *stored) {
    const Result<LogMetadata> metadata = decode_metadata(*bytes, directory_.log());
    if (!metadata) return metadata.error();
    if (!written_) member_.identity = metadata->identity;
    if (metadata->identity.member_id != member_.identity.member_id) {
      return Error{Errc::refused, directory_.path() + " holds the log of another member"};
    }
    metadata_ = *metadata;
  }
  is_known_ = written_ || metadata_;
  if (file) return {};
  if (!is_known_) return file.error();
  notify(options_, directory_.path() + "/member is damaged, and is made anew from the log");
  return {};
}

Result<void> Start::read_marks() {
  const Result<bool> is_restoring = directory_.has(Mark::restoring);
  if (!is_restoring) return is_restoring.error();
  if (*is_restoring) {
    return Error{Errc::refused,
                 "the restore of a snapshot into " + directory_.path() +
                     " did not finish: repeat conclave setup restore; or, after "
                     "conclave snapshot restore, empty the directory and restore again"};
  }
  const Result<bool> is_removed = directory_.has(Mark::removed);
  if (!is_removed) return is_removed.error();
  const Result<bool> is_forced = is_to_be_forced(options_, directory_);
  if (!is_forced) return is_forced.error();
  is_forced_ = *is_forced;
  if (*is_removed && !is_forced_) return removed();
  const Result<bool> is_repairing = directory_.has(Mark::repairing);
  if (!is_repairing) return is_repairing.error();
  member_.repairs = *is_repairing;
  return {};
}

Result<void> Start::open_all() {
  if (Result<void> opened = open_parts(); !opened) return opened;
  // Completes a --force-new-cluster that was interrupted after it had written its log entry.
  const auto completed =
      replica::apply_force_new_cluster(*member_.store, member_.recovered.entries);
  if (Result<void> stored = commit_durably(completed, *member_.store); !stored) return stored;
  if (Result<void> checked = notice_copy(); !checked) return checked;
  if (is_forced_) {
    if (Result<void> forced = force(); !forced) return forced;
    is_forced_ = false;
    if (Result<void> checked = notice_copy(); !checked) return checked;
  }
  if (written_ != member_.identity) {
    if (auto wrote = directory_.write_member(encode(member_.identity)); !wrote) return wrote;
    written_ = member_.identity;
  }
  // The entry that adds a second member may be in the log, but not yet in the store.
  const bool may_grow = changes_members_after(0, member_.recovered.entries);
  if (Result<void> made = make_replica(); !made || may_grow) return made;
  return check_not_alone(options_, member_.replica->state().membership());
}

// Opens the store and the log, and checks that they match. A missing store or log is created only
// after ruling out that it existed and was lost.
Result<void> Start::open_parts() {
  const auto resumed = directory_.resume_installation();
  if (!resumed) return resumed.error();
  const std::optional<raft::LogPosition>& installed = *resumed;
  const Result<bool> has_store = directory_.has_store();
  if (!has_store) return has_store.error();
  const Result<bool> has_later_files = directory_.has_later_files();
  if (!has_later_files) return has_later_files.error();
  replica::FoundParts parts{.has_log = metadata_.has_value(),
                            .has_later_files = *has_later_files,
                            .repairs = member_.repairs && is_known_,
                            .installs = installed.has_value()};
  if (*has_store) {
    if (Result<void> opened = open_store(); !opened) return opened;
    const Result<raft::Index> stored = StateMachine::stored_index(*member_.store);
    if (!stored) return stored.error();
    parts.stored_index = *stored;
  }
  const Result<std::optional<std::string>> marked = directory_.damage();
  if (!marked) return marked.error();
  if (const std::optional<std::string>& damage = *marked) return Error{Errc::corrupt, *damage};
  if (!parts.has_log) {
    if (Result<void> begun = begin_without_log(parts); !begun) return begun;
    if (member_.recovered.log != nullptr) return {};
  }
  const bool must_fit = parts.stored_index > 0 && !installed;
  const auto applied_index = must_fit ? std::optional(parts.stored_index) : std::nullopt;
  if (Result<void> opened = open_log(applied_index); !opened) return opened;
  if (parts.stored_index == 0 && metadata_ && metadata_->replaces_lost_log && !member_.repairs) {
    if (Result<void> remarked = directory_.mark_repairing(); !remarked) return remarked;
    member_.repairs = true;
  }
  infer_founders();
  parts.has_log = true;
  parts.log_begins_after = member_.recovered.previous_index;
  parts.knows_founders = metadata_ && !metadata_->founders.empty();
  parts.joined = member_.identity.joined;
  parts.repairs = member_.repairs;
  const StartKind kind = replica::kind_of_start(parts);
  if (kind == StartKind::lost_store) {
    return lacks("its store (store/data.mdb), and the log does not hold all that it had");
  }
  if (Result<void> opened = open_store(); !opened) return opened;
  if (kind == StartKind::build_store) return build_store();
  if (!installed) return {};
  if (member_.recovered.previous_index != installed->index) {
    if (Result<void> restarted = restart_log(member_, *installed); !restarted) return restarted;
  }
  return directory_.end_installation();
}

Result<void> Start::open_store() {
  if (member_.store != nullptr) return {};
  auto store = lmdb::Store::open(directory_.store());
  if (!store) return store.error();
  member_.store = *std::move(store);
  return {};
}

// Makes the log if there is none.
Result<void> Start::open_log(std::optional<raft::Index> applied_index) {
  if (!options_.wal_dir.empty()) {
    if (Result<void> placed = directory_.place_log(options_.wal_dir); !placed) return placed;
  }
  if (!metadata_) metadata_ = {.identity = member_.identity, .replaces_lost_log = member_.repairs};
  member_.disk = std::make_unique<wal::PosixDisk>();
  wal::Options options;
  options.metadata = encode(*metadata_);
  options.applied_index = applied_index;
  Result<wal::Recovered> recovered = wal::Log::open(*member_.disk, directory_.log(), options);
  if (!recovered) return recovered.error();
  member_.recovered = *std::move(recovered);
  return {};
}

Result<void> Start::begin_without_log(const replica::FoundParts& parts) {
  const StartKind kind = replica::kind_of_start(parts);
  if (kind == StartKind::first) return begin_first();
  if (kind != StartKind::lost_log) return {};
  if (!is_known_) {
    return lacks(
        "its log and the file member, or a restore into it did not finish. Put them back; or "
        "empty the directory, and restore a snapshot or add the member to its cluster anew");
  }
  // Leftover log files give a more exact error, and would also prevent creating a new log.
  wal::PosixDisk disk;
  const Result<wal::Recovery> rest = wal::read_log(disk, directory_.log(), std::nullopt);
  if (!rest && rest.error().code == Errc::corrupt) return rest.error();
  if (parts.stored_index == 0) return lacks("its log (log/) and its store (store/data.mdb)");
  if (is_forced_ && !member_.repairs) return force_without_log();
  return lacks("its log (log/), and with it the latest changes and its votes");
}

Result<void> Start::begin_first() {
  if (options_.bootstrap_error) return *options_.bootstrap_error;
  const Result<Identity> identity = new_identity(options_);
  if (!identity) return identity.error();
  member_.identity = *identity;
  if (identity->joined) return {};
  if (Result<void> checked = check_no_former_log(options_, directory_, *identity); !checked) {
    return checked;
  }
  if (survey_) {
    const Result<replica::EmptyStart> start = survey_();
    if (!start) return start.error();
    if (Result<void> checked = check_still_empty(); !checked) return checked;
    if (start->kind == replica::EmptyStart::Kind::recover) return begin_recovery(*start);
  }
  const auto founders = replica_options(options_, *identity).initial_members;
  metadata_ = {.identity = *identity, .founders = replica::Membership(founders)};
  return {};
}

// A member may have waited for long. Meanwhile the operator may have mounted its disk, or restored
// a snapshot into its directory.
Result<void> Start::check_still_empty() const {
  const Result<std::optional<std::string>> log = directory_.read_log_metadata();
  if (!log) return log.error();
  const Result<bool> has_later_files = directory_.has_later_files();
  if (!has_later_files) return has_later_files.error();
  const Result<bool> is_restoring = directory_.has(Mark::restoring);
  if (!is_restoring) return is_restoring.error();
  if (!log->has_value() && !*has_later_files && !*is_restoring) return {};
  return Error{Errc::refused, "the data directory " + directory_.path() +
                                  " was filled while this member waited: start it again"};
}

// The log is written first, and its metadata say that the member must not vote. So no crash can
// leave an identity without that restriction. open_parts() sets `repairing` from the metadata.
Result<void> Start::begin_recovery(const replica::EmptyStart& start) {
  member_.identity = recovered_identity(start);
  if (auto checked = check_no_former_log(options_, directory_, member_.identity); !checked) {
    return checked;
  }
  member_.others = start.cluster.membership;
  metadata_ = {.identity = member_.identity, .replaces_lost_log = true};
  notify(options_, "the data directory " + directory_.path() +
                       " is empty, and a running cluster lists this member: it gets everything "
                       "from the others, and does not vote until it has caught up");
  return {};
}

// Releases below kStatedLevel recorded neither the founders nor --force-new-cluster in the log. The
// flags name the right founders if they yield the cluster's id. The cluster cannot have been forced
// if the member has done nothing yet, or has always been alone.
void Start::infer_founders() {
  const wal::Recovered& log = member_.recovered;
  if (!metadata_ || !metadata_->founders.empty() ||
      log.previous_index != replica::kFounding.index || options_.bootstrap_error ||
      founded_cluster_id(options_) != member_.identity.cluster_id) {
    return;
  }
  const auto founders = replica_options(options_, member_.identity).initial_members;
  const bool is_untouched = log.entries.empty() && log.hard_state == raft::HardState{};
  if (is_untouched || (founders.size() == 1 && !changes_members_after(0, log.entries))) {
    metadata_->founders = replica::Membership(founders);
  }
}

Result<void> Start::build_store() {
  const wal::Recovered& log = member_.recovered;
  if (log.previous_index == 0) {
    if (auto restarted = restart_log(member_, replica::kFounding); !restarted) return restarted;
  }
  if (!log.entries.empty()) {
    notify(options_,
           "the store in " + directory_.path() + " is lost, and is made anew from the log");
  } else if (is_forced_) {
    // A new member has no data that --force-new-cluster could keep. Marks the option as carried
    // out, so that later starts with it leave this cluster unchanged.
    if (Result<void> marked = directory_.mark_alone(); !marked) return marked;
    is_forced_ = false;
  }
  const auto founders = metadata_ ? metadata_->founders.all() : std::vector<replica::Member>();
  return commit_durably(
      replica::rebuild_store(*member_.store, founders, log.entries, log.hard_state.commit),
      *member_.store);
}

void Start::note_given_up(const replica::Membership& before) {
  for (const replica::Member& each : before.all()) {
    if (each.id != member_.identity.member_id) member_.identity.given_up = each.id;
  }
  if (before.all().size() == 1 && before.find(member_.identity.member_id) != nullptr) {
    return notify(options_,
                  "--force-new-cluster: this member was alone already, and only its revisions "
                  "rise. Remove the flag");
  }
  notify(options_,
         "--force-new-cluster: the other members are given up, and this one continues alone with "
         "its data. Never start one of them with its old data again, and remove the flag");
}

// A copy of the directory also has the marker file `alone`, so the copy would ignore
// --force-new-cluster and run as the real member. To detect a copy, the marker records that the
// peer URL once pointed here.
Result<void> Start::notice_copy() {
  constexpr std::uint64_t kWasAtItsAddress = 2;
  if (!options_.force_new_cluster || is_forced_) return {};
  const Result<replica::Membership> members = StateMachine::stored_membership(*member_.store);
  if (!members) return members.error();
  const replica::Member* self = members->find(member_.identity.member_id);
  if (self == nullptr) return {};
  const std::string mark = directory_.path_of(Mark::alone);
  const bool was_there = read_file(mark).value_or("").starts_with(std::to_string(kWasAtItsAddress));
  if (leads_here(options_, self->peer_urls)) {
    return was_there ? Result<void>() : directory_.set(Mark::alone, kWasAtItsAddress);
  }
  // In a cluster of one, forcing again is safe, because there are no other members to remove.
  is_forced_ = was_there && members->all().size() == 1;
  if (!was_there || is_forced_) return {};
  return Error{Errc::refused,
               "--force-new-cluster was carried out at an earlier start, and this member's address "
               "no longer leads to it. If it has only moved, remove the flag. If this is a copy "
               "that is to go on alone, remove " +
                   mark};
}

// The revision is raised to the current time, as after a restore. So fencing tokens keep rising,
// whatever the lost members have issued, and whichever member was forced or restored before.
raft::Entry Start::forcing_entry(const StateMachine& state, raft::LogPosition last) const {
  const replica::Member self = replica_options(options_, member_.identity).self;
  const replica::Member* stored = state.membership().find(self.id);
  const std::int64_t bump = bump_for_force(options_, state.store().current_revision());
  return replica::force_new_cluster_entry(
      last, self, bump, state.membership().next_lineage(random_seed()),
      choose_peer_urls(options_, stored != nullptr ? *stored : self));
}

// The entry goes into the log first, so that a store rebuilt from the log includes the entry.
Result<void> Start::force() {
  const Result<replica::Membership> before = StateMachine::stored_membership(*member_.store);
  if (!before) return before.error();
  // An orchestrator passes --force-new-cluster to all members, even to members without data.
  if (member_.repairs && !(options_.is_state_auto && before->empty())) {
    return Error{Errc::refused,
                 "--force-new-cluster: this member was damaged and does not have all data again; "
                 "use it for another member, or restore a snapshot"};
  }
  if (before->empty()) {
    notify(options_,
           "--force-new-cluster changes nothing: this member has no data yet, and waits for the "
           "others to send them");
    return directory_.mark_alone();
  }
  wal::Recovered& log = member_.recovered;
  StateMachine state(*member_.store);
  if (Result<void> loaded = state.load(); !loaded) return loaded;
  // Log entries that the store lacks may change the revision, and this member's address.
  if (auto applied = replica::apply_log(state, log.entries, log.log->last_index()); !applied) {
    return applied;
  }
  const raft::Term last_term = log.entries.empty() ? log.previous_term : log.entries.back().term;
  const raft::Entry entry =
      forcing_entry(state, {std::max(last_term, log.hard_state.term), log.log->last_index()});
  log.entries.push_back(entry);
  // Build the batch first, because an entry that cannot be applied must not get into the log.
  const auto batch = replica::apply_force_new_cluster(*member_.store, log.entries);
  if (!batch) return batch.error();
  note_given_up(state.membership());
  log.hard_state = {.term = entry.term, .commit = entry.index};
  if (auto appended = log.log->append({&entry, 1}, log.hard_state); !appended) return appended;
  if (const auto synced = log.log->sync(); !synced) return synced.error();
  if (Result<void> committed = commit_durably(batch, *member_.store); !committed) return committed;
  return directory_.mark_alone();
}

// Forces a new cluster from the store alone. The new log is created last, so after a crash the log
// still counts as lost.
Result<void> Start::force_without_log() {
  StateMachine before(*member_.store);
  if (Result<void> loaded = before.load(); !loaded) return loaded;
  const raft::Entry entry = forcing_entry(before, {before.applied_term(), before.applied_index()});
  notify(options_, "--force-new-cluster: the log is lost, and so are changes that only it had");
  note_given_up(before.membership());
  const auto batch = replica::apply_force_new_cluster(*member_.store, {&entry, 1});
  if (Result<void> committed = commit_durably(batch, *member_.store); !committed) return committed;
  if (Result<void> opened = open_log(std::nullopt); !opened) return opened;
  if (auto restarted = restart_log(member_, {entry.term, entry.index}); !restarted)
    return restarted;
  is_forced_ = false;
  return directory_.mark_alone();
}

// This reads the whole store, and so also finds damage.
Result<void> Start::make_replica() {
  replica::Options settings = replica_options(options_, member_.identity);
  // The incarnation distinguishes this run's requests from earlier runs' requests in the log.
  settings.incarnation = random_seed();
  settings.repairs = member_.repairs;
  wal::Recovered& log = member_.recovered;
  auto replica = replica::Replica::create(
      std::move(settings), *member_.store,
      {log.hard_state, {log.previous_term, log.previous_index}, std::move(log.entries)}, random_,
      BootClock::now());
  if (!replica) return replica.error();
  member_.replica = *std::move(replica);
  const Result<std::string> halted_in = read_file(directory_.path_of(Mark::halted));
  if (!halted_in) return {};
  // A halted member enters no new term. So a higher term means that an older release has run since.
  const raft::Term term = std::strtoull(halted_in->c_str(), nullptr, 10);
  if (term != 0 && member_.replica->raft().term() > term) return directory_.clear(Mark::halted);
  member_.replica->halt();
  return {};
}

// Returns the peers' URLs, or none if the member is alone. The store is trusted over the flags and
// the log, which may still describe the founders.
std::vector<std::string> Start::urls_for_repair() const {
  replica::Membership known;
  if (member_.store != nullptr) {
    if (const auto stored = StateMachine::stored_membership(*member_.store)) known = *stored;
  }
  if (known.all().size() == 1 || options_.listen_peer_urls.empty()) return {};
  if (known.empty() && metadata_ && member_.identity.given_up == 0) known = metadata_->founders;
  std::vector<std::string> urls = urls_of_others(options_);
  for (const replica::Member& each : known.all()) {
    if (each.id == member_.identity.member_id) continue;
    for (const std::string& url : each.peer_urls) {
      if (!std::ranges::contains(urls, url)) urls.push_back(url);
    }
  }
  return urls;
}

Result<void> Start::repair(const Error& damage) {
  const auto refuse = [&](const std::string& why) {
    return Error{Errc::corrupt, damage.message + ". " + why};
  };
  if (is_forced_) {
    return refuse(
        "--force-new-cluster needs a whole store, and a log that is whole or moved away; "
        "otherwise restore a snapshot");
  }
  const std::vector<std::string> urls = urls_for_repair();
  if (urls.empty()) {
    return refuse(
        "This member knows no other to repair itself from: name them in --initial-cluster, put "
        "the files back, or restore a snapshot. If only the log is gone, --force-new-cluster goes "
        "on with the store");
  }
  Result<ClusterDescription> cluster = ask_(urls);
  if (!cluster && cluster.error().code == Errc::cancelled) return cluster.error();
  if (!cluster) return refuse("It cannot be repaired now: " + cluster.error().message);
  const Identity& self = member_.identity;
  if (cluster->cluster_id != self.cluster_id ||
      (self.given_up != 0 && !cluster->membership.removed(self.given_up))) {
    return refuse(
        "It cannot be repaired: the members that answer are of another cluster, or were given up "
        "with --force-new-cluster");
  }
  if (cluster->membership.removed(self.member_id)) return removed();
  // Write the file `member` before moving the log aside, since only the log may have the identity.
  if (Result<void> wrote = directory_.write_member(encode(self)); !wrote) return wrote;
  member_.recovered = {};
  member_.store.reset();
  metadata_.reset();
  const Result<std::string> aside = directory_.put_aside();
  if (!aside) return aside.error();
  notify(options_, "this member is damaged (" + damage.message + "); it was put aside in " +
                       *aside + ", does not vote, and gets everything anew from the others");
  member_.repairs = true;
  member_.others = std::move(cluster->membership);
  return open_all();
}

// See replica::incarnation_to_take_over().
Result<void> Start::recover_again_if_refused() {
  if (!options_.is_state_auto || !member_.repairs || !is_known_ || is_forced_) return {};
  Identity& self = member_.identity;
  const replica::Member* stored = member_.replica->state().membership().find(self.member_id);
  if (stored != nullptr && stored->data_incarnation == self.data_incarnation) return {};
  const std::vector<std::string> urls = urls_for_repair();
  if (urls.empty()) return {};
  const Result<ClusterDescription> cluster = ask_(urls);
  if (!cluster) return cluster.error();
  const auto recorded = incarnation_to_take_over(*cluster, self.member_id, self.data_incarnation);
  if (!recorded || cluster->cluster_id != self.cluster_id) return {};
  // The survey asks all peers, and waits while another process is connected as this member.
  if (survey_) {
    const Result<replica::EmptyStart> start = survey_();
    if (!start) return start.error();
    if (start->self.data_incarnation != *recorded) return {};
  }
  self.data_incarnation = *recorded;
  member_.replica.reset();
  return repair({Errc::corrupt, "the cluster knows this member by an earlier data directory"});
}

// A member that awaits its first snapshot learns of its peers only from their ClusterDescription.
Result<void> Start::find_others() {
  const bool waits = member_.replica->state().membership().empty();
  if (!waits || !member_.others.empty() || options_.listen_peer_urls.empty()) return {};
  Result<ClusterDescription> cluster = ask_(urls_of_others(options_));
  if (!cluster) return cluster.error();
  member_.others = std::move(cluster->membership);
  return {};
}

}  // namespace

Result<OpenedMember> open_member(const NodeOptions& options, const DataDirectory& directory,
                                 const QueryPeers& ask, Random& random, const SurveyPeers& survey) {
  return Start(options, directory, ask, random, survey).run();
}

}  // namespace conclave::server
