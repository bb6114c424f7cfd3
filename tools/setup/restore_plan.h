#pragma once

#include <ctime>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/node/restore.h"
#include "conclave/setup/install_plan.h"

// These pure functions plan the changes that `conclave setup restore` makes to a member.
//
// Everything happens inside the data directory, because that may be a mount point or a link:
//
//   unpacked/           the new data, which are made while the former server still runs
//   restoring           the mark with which the server refuses to start; it holds the restore's id
//   before-restore-N/   the former data
//
// The marker file is written before the first file is moved, and is removed after the last. So a
// server that starts at any moment has all former data, has all new data, or refuses to run.
namespace conclave::setup {

// The member as it will be after the restore.
struct RestoreTarget {
  HostFacts host{};             // the host's state, with the new server settings applied
  std::vector<Change> files{};  // the changes that install the bundle's files
  server::NodeOptions member{};
  bool has_bundle = false;

  std::filesystem::path unpacked() const { return host.data_directory() / "unpacked"; }
  std::filesystem::path mark() const { return host.data_directory() / "restoring"; }
  // Returns the file with the last restore's id, which survives a wipe of the data directory.
  std::filesystem::path record() const { return host.directory() / "last-restore"; }
  // Returns all members in the form "NAME=URL,...".
  std::string members() const;
};

// Gives `member` its initial cluster. Returns false if `all` lists only other members.
bool set_initial_cluster(server::NodeOptions& member, const std::vector<NamedUrls>& all);
// Describes the restored member from `bundle`, or from the host's settings if `bundle` is null.
// Fails with `refused` if the bundle or the settings cannot be used.
Result<RestoreTarget> restore_target(const Bundle* bundle, const HostFacts& host, bool is_forced);

// Returns the peer URLs in the host's settings, including the host's own.
std::set<std::string> configured_peer_urls(const HostFacts& host);

// Returns a restore's id: `time`, from which the new revision numbers are derived, and a checksum
// of the time, the snapshot and the member list. All members must agree on these three.
std::string restore_id(std::time_t time, const server::SnapshotSummary& snapshot,
                       const RestoreTarget& target);
// Returns the time in a restore's id, or nullopt if `id` is malformed.
std::optional<std::time_t> time_of_restore(const std::string& id);

struct RestoreFacts {
  using Names = std::set<std::string>;

  server::SnapshotSummary snapshot{};
  // Maps each entry of the data directory to its children's names. A file maps to an empty set.
  std::map<std::string, Names> entries{};
  std::string marked_id{};    // the contents of the file RestoreTarget::mark()
  std::string recorded_id{};  // the contents of the file RestoreTarget::record()
  // When the former data's revision was last bumped, as --force-new-cluster does, or 0 if never.
  std::time_t forced_at = 0;
  bool is_server_running = false;
  Names former_peer_urls{};  // the peer URLs in the data being replaced; empty if unknown
  std::vector<std::string> running_outsiders{};  // former members that still run, and could serve
};

// Returns the members that are missing from the new cluster, but are listed in the snapshot, the
// old data or the old settings.
std::vector<Url> left_out_members(const RestoreTarget& target, const HostFacts& former,
                                  const RestoreFacts& facts);
// Returns the earliest time that a new restore id may have, which is just after the last restore.
// Returns 0 if a wrong clock dated the last restore too far ahead; the user then needs --force.
std::time_t earliest_id_time(const RestoreFacts& facts, std::time_t now);

struct RestorePlan {
  // True if an earlier run has finished this restore, so the snapshot must not be unpacked again.
  bool is_finished = false;
  std::vector<std::string> warnings{};  // messages for the user, such as risks that --force accepts
  // The changes that stop the server. Apply them once the snapshot is in RestoreTarget::unpacked().
  std::vector<Change> stop{};
  // The changes that swap the data. A running server may add files, so plan again after `stop`.
  std::vector<Change> exchange{};
};

// Plans a restore. After an interruption, planning again returns a plan that completes it. Fails
// with `refused` if the id does not match, or if the restore would be unsafe.
Result<RestorePlan> plan_restore(const std::string& id, const RestoreTarget& target,
                                 const RestoreFacts& facts, bool is_forced);
// Returns RestorePlan::exchange for the current `facts`, without the checks of plan_restore().
std::vector<Change> plan_exchange(const std::string& id, const RestoreTarget& target,
                                  const RestoreFacts& facts);

}  // namespace conclave::setup
