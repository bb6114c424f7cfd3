#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "conclave/mirror/cluster.h"
#include "conclave/mirror/keys.h"

namespace conclave::mirror {

// Is told from time to time how many of how many keys are done.
using Progress = std::function<void(std::int64_t done, std::int64_t all)>;

// Reads a range in pages that take about a second each, whatever the link and the size of the
// values. With `at_one_revision`, the first page sets `range.revision` if it is 0. Errors: those of
// Cluster::call().
Result<void> read_pages(Cluster& cluster, Get& range, bool at_one_revision,
                        const Progress& progress, const std::function<void(KeyValue&)>& take);

// Reads the keys below `prefix` at `revision`, or for 0 at the present one. Values that `known` has
// are not fetched. If the store compacts meanwhile, a reading of the present goes on at a later
// revision and keeps what has not changed, so that it ends on any link. Errors: compacted;
// mismatch: another store has taken this one's place; those of Cluster::call().
Result<Snapshot> read_source(Cluster& source, const std::string& prefix, std::int64_t revision,
                             const SourceKeys& known, const Progress& progress);

// False for the keys in which mirrors keep their states.
bool is_copied(const std::string& key);

}  // namespace conclave::mirror
