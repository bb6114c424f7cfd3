#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/bench/locks/load_run.h"
#include "conclave/bench/parameters.h"
#include "conclave/bench/workload.h"

// The rows of W31 to W33, and how they follow from what was measured. Nothing here measures.
namespace conclave::bench {

inline constexpr char kGoOnEtcd[] = "Go on etcd";
inline constexpr char kCurator[] = "Curator on ZooKeeper";
inline constexpr char kAgedRound[] = "lock:1@aged";

// A row that shows one round of lock-load.
struct LockRow {
  // The rounds of one group take turns, and the groups run in this order.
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
std::vector<LockRow> zone_rows(const std::vector<std::string>& chosen);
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

// What W33 has measured of its network and its disk.
struct ZoneDelays {
  double round_trip_us = 0;
  double sync_us = 0;
};

// The most turns a second that three members allow in a round of zone_rows(), in whichever zone, if
// nothing else takes time.
double limit_in_zones(const std::string& round, const ZoneDelays& delays);

struct LockFigures {
  std::optional<ZoneDelays> zones;
  LibraryRuns on_conclaved;
  LibraryRuns on_etcd;
  LockRuns go;
  LockRuns curator;
};

// Whether so many of the round's pairs were slower than the release that noise is not yet ruled
// in or out. False if the release was not measured.
bool needs_another_pair(const LibraryRuns& runs, const std::string& round);

// Whether the spread of the ratio between these two systems is still too wide. False if one of them
// has no run of this round.
bool is_unsettled(const LockRuns& ours, const LockRuns& theirs, const std::string& round);

// Who runs the row's round after `turn` turns: first all systems that the row compares, and after
// w31-runs turns only those whose ratio needs another run. A system may be one that is left out.
std::vector<const LockRuns*> next_to_run(const LockRow& row, const LockFigures& figures,
                                         std::int64_t turn, const Parameters& parameters);

// The run with the median rate; null if there is none.
const RoundFigures* median_run(const LockRuns& runs, const std::string& round);
// `peer` is empty for our own figures.
void add_figures(Row& row, const std::string& peer, const RoundFigures& figures);
// Returns null if the peer is left out, which the row's title then says.
const RoundFigures* add_peer(Row& row, const std::string& peer, const LockRuns& runs,
                             const std::string& round);

// Adds the ratio of the rates under this name, and its spread under `spread_name` if it is known.
void add_ratio(Row& row, const char* name, const char* spread_name, const LockRuns& ours,
               const LockRuns& theirs, const std::string& round);

// The ids of these rows lack the workload. They have no metrics if their server was left out.
Row row_of(const LockRow& row, const LockFigures& figures);
Row limit_row(std::string name, const std::string& server, const LibraryRuns& runs);

}  // namespace conclave::bench
