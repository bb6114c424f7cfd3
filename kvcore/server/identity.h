#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/replica/membership.h"
#include "conclave/server/data_directory.h"
#include "conclave/server/node.h"
#include "conclave/server/peer_links.h"

namespace conclave::server {

// The identity of a member. It is fixed when the data directory is made.
struct Identity {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::uint64_t data_incarnation = 0;  // random, chosen when the directory was made; 0: unknown
  bool joined = false;  // it joined an existing cluster, whose leader sends it the state
};

// Encodes the identity as the 25 bytes of the file `member`, which are also the metadata of the
// log. When they are read, fields that are missing at the end are 0.
std::string encode(const Identity& identity);
// Errors: Errc::corrupt, naming `where`, the origin of the bytes.
Result<Identity> decode_identity(std::string_view bytes, const std::string& where);

// The members of a new cluster. Every member computes the same ids from the same options.
std::vector<replica::Member> initial_members(const NodeOptions& options);

// Asks the other members for a description of the cluster, for 30 s at most. Errors:
// Errc::unavailable (none of them answers); Errc::invalid_argument (the options name none).
Result<ClusterDescription> ask_others(const NodeOptions& options);

// Reads the identity from the directory. For a new directory it makes an identity from the options
// and stores it durably; a member that joins a cluster asks the other members for it, for 30 s at
// most.
//
// Errors: Errc::io; Errc::corrupt; Errc::unavailable (none of the others answers); Errc::refused
// (they do not know this member); NodeOptions::bootstrap_error.
Result<Identity> settle_identity(const NodeOptions& options, const DataDirectory& directory);

// A random number from the system, different in every run.
std::uint64_t drawn_from_system();

}  // namespace conclave::server
