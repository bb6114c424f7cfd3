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

// A member that is ready to run: its files are open, and its replica has been loaded from them.
struct OpenedMember {
  Identity identity;
  std::shared_ptr<lmdb::Store> store;
  std::unique_ptr<wal::Disk> disk;
  wal::Recovered recovered;  // the opened log; its entries have been moved into `replica`
  bool repairs = false;
  // The peers that this member must connect to while it waits for its first snapshot.
  replica::Membership others;
  std::unique_ptr<replica::Replica> replica;
};

// Derives the replica's options from the node's options. It is defined in node.cc.
replica::Options replica_options(const NodeOptions& options, const Identity& identity);

// Asks the members at these peer URLs to describe their cluster.
using QueryPeers = std::function<Result<ClusterDescription>(const std::vector<std::string>& urls)>;

// Decides whether a member with an empty data directory founds its cluster or recovers from its
// peers; see peer_survey.h. If this callback is empty, the member founds the cluster.
using SurveyPeers = std::function<Result<replica::EmptyStart>()>;

// Opens the data directory, or initializes a new one; see replica/membership/start_kind.h. A lost
// store is rebuilt from the log if the log is complete. After any other damage, the member moves
// its data aside and recovers from its peers. If no peer answers, it keeps its data and reports the
// damage. This function blocks, and returns the same errors as Node::start().
Result<OpenedMember> open_member(const NodeOptions& options, const DataDirectory& directory,
                                 const QueryPeers& ask, Random& random,
                                 const SurveyPeers& survey = {});

}  // namespace conclave::server
