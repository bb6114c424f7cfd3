#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/level.h"
#include "conclave/base/result.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/node.h"
#include "conclave/node/peer_links.h"
#include "conclave/replica/membership/membership.h"

namespace conclave::server {

// The identity of a member. Only `given_up` can change after the data directory is created.
struct Identity {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::uint64_t data_incarnation = 0;  // a random id of the data directory, or 0 if unknown
  bool joined = false;                 // true if the member joined an existing cluster
  // The level (replica/LEVELS.md) of the program that created the directory. Nothing depends on it.
  Level made_at = kFirstLevel;
  // The id of a member that --force-new-cluster removed, or 0. A cluster that still lists that
  // member is the old cluster.
  std::uint64_t given_up = 0;

  friend bool operator==(const Identity&, const Identity&) = default;
};

// Encodes the identity for the file `member`. The decoder ignores unknown trailing fields, and uses
// defaults for missing fields.
std::string encode(const Identity& identity);
// Fails with Errc::corrupt. `where` names the origin of the bytes in the error message.
Result<Identity> decode_identity(std::string_view bytes, const std::string& where);

// The metadata of a Raft log. Its encoding begins with the encoded identity.
struct LogMetadata {
  Identity identity;
  bool replaces_lost_log = false;
  replica::Membership founders{};  // the initial members; set only in a founder's first log
};
std::string encode(const LogMetadata& metadata);
Result<LogMetadata> decode_metadata(std::string_view bytes, const std::string& where);

// Returns the members of a new cluster. Every member computes the same ids from the same options.
std::vector<replica::Member> initial_members(const NodeOptions& options);

// Returns the id that a member with these peer URLs gets if it founds a cluster with these options.
std::uint64_t founder_id(const NodeOptions& options, const std::vector<std::string>& peer_urls);

// Returns the id of the cluster that a member with these options would found.
std::uint64_t founded_cluster_id(const NodeOptions& options);

// The peer URLs of the other members in NodeOptions::initial_cluster.
std::vector<std::string> urls_of_others(const NodeOptions& options);

// Asks the members at `urls` to describe the cluster. Fails with Errc::unavailable if none answers
// within 30 s, with Errc::invalid_argument if `urls` is empty, and with Errc::cancelled if
// NodeOptions::keeps_waiting returns false.
Result<ClusterDescription> ask_others(const NodeOptions& options,
                                      const std::vector<std::string>& urls);

// Creates the identity for a new data directory. A joining member gets its ids from its peers. That
// fails as ask_others() does, or with Errc::refused if the peers do not know this member.
Result<Identity> new_identity(const NodeOptions& options);

// Returns the identity for a member that has lost its data and recovers from a running cluster.
Identity recovered_identity(const replica::EmptyStart& start);

// Fails with Errc::refused if `directory` is empty but NodeOptions::wal_dir has this member's log.
// The member is then not new: its data directory is lost or not mounted.
Result<void> check_no_former_log(const NodeOptions& options, const DataDirectory& directory,
                                 const Identity& identity);

// Fails with Errc::invalid_argument if a member's name or URL is not valid UTF-8. These texts go
// into the Raft log and the store, and no member could parse an entry with invalid UTF-8.
Result<void> check_member_texts(const NodeOptions& options);

// Fails with Errc::refused if --initial-cluster names several members, but the data belong to a
// cluster that has always had one member. Otherwise members that were first started or restored
// without that flag would each serve as a separate cluster.
Result<void> check_not_alone(const NodeOptions& options, const replica::Membership& members);

}  // namespace conclave::server
