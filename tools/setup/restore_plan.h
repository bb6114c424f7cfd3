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

// What `conclave setup restore` does to a member. Pure.
//
// Everything happens inside the data directory, because that may be a mount point or a link:
//
//   unpacked/           the new data, which are made while the former server still runs
//   restoring           the mark with which the server refuses to start; it holds the restore's id
//   before-restore-N/   the former data
//
// The mark is written before the first file is moved, and is removed after the last. So a server
// that starts at any moment has either all former data, or all new data, or refuses to run.
namespace conclave::setup {

// The member as it will be after the restore.
struct RestoreTarget {
  MachineFacts machine{};       // with the new settings
  std::vector<Change> files{};  // that the bundle brings
  server::NodeOptions member{};
  bool has_bundle = false;

  std::filesystem::path unpacked() const { return machine.data_directory() / "unpacked"; }
  std::filesystem::path mark() const { return machine.data_directory() / "restoring"; }
  // Has the id of the last restore. It is outside the data directory, so that it outlasts the data.
  std::filesystem::path record() const { return machine.directory() / "last-restore"; }
  // NAME=URL,... of all members.
  std::string members() const;
};

// `bundle` may be null. Errors: refused: the bundle or the settings cannot be used.
Result<RestoreTarget> restore_target(const Bundle* bundle, const MachineFacts& machine,
                                     bool is_forced);

// The peer URLs in a machine's settings, with its own.
std::set<std::string> configured_peer_urls(const MachineFacts& machine);

// An id has the time at which the new revisions begin, and a checksum of all that the members must
// agree on: that time, the snapshot and the list of members.
std::string restore_id(std::time_t time, const server::SnapshotSummary& snapshot,
                       const RestoreTarget& target);
// Nothing if the text is no id.
std::optional<std::time_t> time_of_restore(const std::string& id);

struct RestoreFacts {
  using Names = std::set<std::string>;

  server::SnapshotSummary snapshot{};
  // The names in the data directory. Those of directories come with the names in them.
  std::map<std::string, Names> entries{};
  std::string marked_id{};    // the text of RestoreTarget::mark()
  std::string recorded_id{};  // the text of RestoreTarget::record()
  // The time that the fences of the former data stand for, as after --force-new-cluster; 0: none.
  std::time_t forced_at = 0;
  bool is_server_running = false;
  Names former_peer_urls{};  // as the data that are replaced name them; empty: unknown
  std::vector<std::string> running_outsiders{};  // that could serve beside the restored cluster
};

// The members in the snapshot, the former data or the former settings that the new cluster lacks.
std::vector<Url> left_out_members(const RestoreTarget& target, const MachineFacts& former,
                                  const RestoreFacts& facts);
// An id must be later than the last restore. Returns 0 if a wrong clock has put that so far ahead
// that no member would take a later id; the restore then needs --force.
std::time_t earliest_id_time(const RestoreFacts& facts, std::time_t now);

struct RestorePlan {
  bool is_finished = false;  // by an earlier run, so the snapshot must not be unpacked again
  std::vector<std::string> warnings{};  // also the risks that --force has accepted
  // These follow when the snapshot is in RestoreTarget::unpacked().
  std::vector<Change> stop{};
  // A running server may change its directory. So after `stop`, call plan_exchange() anew.
  std::vector<Change> exchange{};
};

// If the changes are interrupted, the facts afterwards give a plan that completes the restore.
// Errors: refused: the id does not fit, or the restore would be unsafe.
Result<RestorePlan> plan_restore(const std::string& id, const RestoreTarget& target,
                                 const RestoreFacts& facts, bool is_forced);
// The second half of plan_restore(), which checks nothing.
std::vector<Change> plan_exchange(const std::string& id, const RestoreTarget& target,
                                  const RestoreFacts& facts);

}  // namespace conclave::setup
