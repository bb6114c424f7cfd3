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

// The identity of a member. All but `given_up` is fixed when the data directory is made.
struct Identity {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::uint64_t data_incarnation = 0;  // random, chosen when the directory was made; 0: unknown
  bool joined = false;          // it joined an existing cluster, whose leader sends it the state
  Level made_at = kFirstLevel;  // the level of the program that made the directory; only stored
  // A member that --force-new-cluster gave up. A cluster that still has it is the former one.
  std::uint64_t given_up = 0;

  friend bool operator==(const Identity&, const Identity&) = default;
};

// Encodes the identity for the file `member`. Readers skip fields at the end that they do not know,
// and give those that are missing their default.
std::string encode(const Identity& identity);
// Errors: Errc::corrupt, naming `where`, the origin of the bytes.
Result<Identity> decode_identity(std::string_view bytes, const std::string& where);

// The metadata of a log. Its bytes begin with those of the identity.
struct LogMetadata {
  Identity identity;
  bool replaces_lost_log = false;
  replica::Membership founders{};  // only in the log with which a founder began
};
std::string encode(const LogMetadata& metadata);
Result<LogMetadata> decode_metadata(std::string_view bytes, const std::string& where);

// The members of a new cluster. Every member computes the same ids from the same options.
std::vector<replica::Member> initial_members(const NodeOptions& options);

// The id that a member with these peer URLs has if it founds a cluster with these options.
std::uint64_t founder_id(const NodeOptions& options, const std::vector<std::string>& peer_urls);

// The id of the cluster that these options would found.
std::uint64_t founded_cluster_id(const NodeOptions& options);

// The peer URLs of the other members in NodeOptions::initial_cluster.
std::vector<std::string> urls_of_others(const NodeOptions& options);

// Asks the members at these URLs for a description of the cluster, for 30 s at most. Errors:
// Errc::unavailable (none of them answers); Errc::invalid_argument (there is no URL);
// Errc::cancelled (see NodeOptions::keeps_waiting).
Result<ClusterDescription> ask_others(const NodeOptions& options,
                                      const std::vector<std::string>& urls);

// Makes the identity for a new directory from the options; a member that joins a cluster asks the
// others for it. Errors: those of ask_others(); Errc::refused (they do not know this member).
Result<Identity> new_identity(const NodeOptions& options);

// The identity for the empty directory of a member that recovers from a running cluster.
Identity recovered_identity(const replica::EmptyStart& start);

// Errc::refused if NodeOptions::wal_dir holds a log of the founder that is about to begin in the
// empty `directory`: then that is not new, but lost or not mounted.
Result<void> check_no_former_log(const NodeOptions& options, const DataDirectory& directory,
                                 const Identity& identity);

// Checks the names and URLs that go into the log and the store: no member could read an entry with
// a text that is not UTF-8. Errors: Errc::invalid_argument, with the text.
Result<void> check_member_texts(const NodeOptions& options);

// Errc::refused if the options name several members, and the data have only ever had this one.
// Members that were first started or restored without --initial-cluster would each serve alone.
Result<void> check_not_alone(const NodeOptions& options, const replica::Membership& members);

}  // namespace conclave::server
