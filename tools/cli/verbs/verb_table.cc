#include "conclave/cli/verbs/verb_table.h"

#include <initializer_list>
#include <ranges>
#include <string_view>
#include <vector>

namespace conclave::cli {

// Each table is defined in the file that implements its verbs.
extern const VerbTable kLockTable;
extern const VerbTable kElectionTable;
extern const VerbTable kOnceTable;
extern const VerbTable kRolloutStartTable;
extern const VerbTable kRolloutRunTable;
extern const VerbTable kRolloutStatusTable;
extern const VerbTable kRolloutOrderTable;
extern const VerbTable kSemaphoreTable;
extern const VerbTable kCheckpointTable;
extern const VerbTable kFleetlockTable;
extern const VerbTable kTaskWorkTable;
extern const VerbTable kTaskOrderTable;
extern const VerbTable kRegisterTable;
extern const VerbTable kDiscoverTable;
extern const VerbTable kOverrideTable;
extern const VerbTable kCatalogTable;
extern const VerbTable kRenderTable;
extern const VerbTable kDnsTable;
extern const VerbTable kXdsTable;
extern const VerbTable kStatusTable;
extern const VerbTable kHostsTable;
extern const VerbTable kSilenceTable;
extern const VerbTable kConsoleTable;
VerbTable kv_and_txn_verbs();
extern const VerbTable kWatchTable;
extern const VerbTable kLeaseTable;
extern const VerbTable kCompactionTable;
extern const VerbTable kMirrorTable;
extern const VerbTable kSetupTable;
extern const VerbTable kEndpointTable;
extern const VerbTable kMemberTable;
extern const VerbTable kSnapshotSaveTable;
extern const VerbTable kSnapshotFileTable;
extern const VerbTable kAlarmTable;
extern const VerbTable kAccountTable;
extern const VerbTable kPipeTable;
extern const VerbTable kCompletionTable;
extern const VerbTable kVersionTable;

std::span<const Verb> all_verbs() {
  static const std::vector<Verb> verbs = [] {
    std::vector<Verb> all;
    const auto add = [&all](std::string_view job, std::initializer_list<VerbTable> tables,
                            bool is_cluster_wide = false) {
      for (const Verb& verb : tables | std::views::join) {
        all.emplace_back(verb).job = job;
        all.back().is_cluster_wide = is_cluster_wide;
      }
    };
    add("Locks, elections and scheduled jobs", {kLockTable, kElectionTable, kOnceTable});
    add("Upgrades and other work on a few machines at a time",
        {kRolloutStartTable, kRolloutRunTable, kRolloutStatusTable, kRolloutOrderTable,
         kSemaphoreTable, kCheckpointTable, kFleetlockTable});
    add("Queues of tasks", {kTaskWorkTable, kTaskOrderTable});
    add("Services and gateways", {kRegisterTable, kDiscoverTable, kOverrideTable, kCatalogTable,
                                  kRenderTable, kDnsTable, kXdsTable});
    add("Seeing what is going on", {kStatusTable, kHostsTable, kSilenceTable, kConsoleTable});
    add("Keys and leases",
        {kv_and_txn_verbs(), kWatchTable, kLeaseTable, kCompactionTable, kMirrorTable});
    add("The cluster",
        {kSetupTable, kEndpointTable, kMemberTable, kSnapshotSaveTable, kSnapshotFileTable,
         kAlarmTable},
        /*is_cluster_wide=*/true);
    add("Users and permissions", {kAccountTable}, /*is_cluster_wide=*/true);
    add("Other languages", {kPipeTable});
    add("This program", {kCompletionTable, kVersionTable});
    return all;
  }();
  return verbs;
}

}  // namespace conclave::cli
