#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/lmdb/store.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/identity.h"
#include "conclave/node/node.h"
#include "conclave/replica/replica.h"
#include "conclave/wal/log.h"

namespace conclave::server {

// A member that is ready to run: its files are open, and its replica is made from them.
struct OpenedMember {
  Identity identity;
  std::shared_ptr<lmdb::Store> store;
  std::unique_ptr<wal::Disk> disk;
  wal::Recovered recovered;  // the replica has taken its entries
  bool repairs = false;
  // The members that it has to connect to while it waits for its first snapshot.
  replica::Membership others;
  std::unique_ptr<replica::Replica> replica;
};

// The settings of the replica that follow from the node's (node.cc).
replica::Options replica_options(const NodeOptions& options, const Identity& identity);

// Asks the members at these peer URLs to describe their cluster.
using QueryPeers = std::function<Result<ClusterDescription>(const std::vector<std::string>& urls)>;

// Says whether a member with an empty data directory founds its cluster or recovers; see
// peer_survey.h. If the function is empty, the member founds.
using SurveyPeers = std::function<Result<replica::EmptyStart>()>;

// Opens the data directory, or fills a new one; replica/membership/start_kind.h tells the two
// apart. A lost store is made anew from the log, if that holds everything. Any other damaged member
// puts its data aside and gets everything from the others, but only after one of them has answered;
// otherwise it reports the damage and keeps its data. Blocks. Errors: those of Node::start().
Result<OpenedMember> open_member(const NodeOptions& options, const DataDirectory& directory,
                                 const QueryPeers& ask, Random& random,
                                 const SurveyPeers& survey = {});

}  // namespace conclave::server
