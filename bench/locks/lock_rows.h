#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/bench/locks/load_run.h"
#include "conclave/bench/parameters.h"
#include "conclave/bench/workload.h"

// The rows of W31 and W32, and how they follow from what was measured. Nothing here measures.
namespace conclave::bench {

inline constexpr char kGoOnEtcd[] = "Go on etcd";
inline constexpr char kCurator[] = "Curator on ZooKeeper";
// This is no round of lock-load. It names the runs of "lock:1" after etcd has been aged.
inline constexpr char kAgedRound[] = "aged";

// A row that shows one round of lock-load.
struct LockRow {
  // The rounds of one group share a process, and the groups run in this order.
  enum class Group : std::uint8_t { contended, beside_holders, new_names, aged };

  std::string name;  // "lock-16"
  std::string title;
  std::string round;
  Group group = Group::contended;
  bool on_etcd = false;
  bool has_go = false;
  bool has_curator = false;
  std::string base_round{};  // if not empty, the row also compares itself with this round
};

// `chosen` is the argument of --rows. "lock" chooses "lock-1" and "lock-16"; nothing chooses all.
bool is_chosen(const std::vector<std::string>& chosen, std::string_view row);
std::vector<LockRow> lock_rows(const Parameters& parameters,
                               const std::vector<std::string>& chosen);
// Whether --rows accepts the name.
bool names_a_lock_row(const Parameters& parameters, const std::string& name);

// By round, the runs in the order in which they were made. A system that is left out has none.
using LockRuns = std::map<std::string, std::vector<RoundFigures>>;

// The library on one kind of server.
struct LibraryRuns {
  LockRuns ours;
  LockRuns release;  // the last release; each run pairs with the one at its index in `ours`
  std::vector<double> puts_per_second;  // of a single client
};

struct LockFigures {
  LibraryRuns on_conclaved;
  LibraryRuns on_etcd;
  LockRuns go;
  LockRuns curator;
};

// Whether so many of the round's pairs were slower than the release that noise is not yet ruled
// in or out. False if the release was not measured.
bool needs_another_pair(const LibraryRuns& runs, const std::string& round);

// The run with the median rate; null if there is none.
const RoundFigures* median_run(const LockRuns& runs, const std::string& round);
// `peer` is empty for our own figures.
void add_figures(Row& row, const std::string& peer, const RoundFigures& figures);
// Returns null if the peer is left out, which the row's title then says.
const RoundFigures* add_peer(Row& row, const std::string& peer, const LockRuns& runs,
                             const std::string& round);

// The ids of these rows lack the workload. They have no metrics if their server was left out.
Row row_of(const LockRow& row, const LockFigures& figures);
Row limit_row(std::string name, const std::string& server, const LibraryRuns& runs);

}  // namespace conclave::bench
