#include <string_view>

#include "conclave/cli/turns/turn_flags.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_elect(const Invocation& invocation);

namespace {

constexpr Flag kElectFlags[] = {
    kTtlFlag,
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for the leadership; 0: not at all (without it: for ever)"},
    kConflictFlag,
    kQuietFlag,
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "leader", .help = "print the leader's value instead; exit status 1 if nobody leads"},
    {.name = "listen", .letter = 'l', .help = "print each new leader instead"},
    kListFlag,
    kBreakFlag,
};

constexpr std::string_view kElectDetails =
    "Campaigns under NAME with VALUE and, once elected, prints key and value and leads until\n"
    "interrupted, or runs COMMAND while leading (as conclave lock does, with CONCLAVE_FENCE,\n"
    "CONCLAVE_ELECTION_NAME, ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment).";

constexpr VerbRow kElectionRows[] = {
    {{.name = "elect",
      .operands = "NAME [VALUE]",
      .operands_min = 1,
      .operands_max = 2,
      .takes_command = true,
      .holds_turn = true,
      .summary = "campaign for leadership, or show who leads",
      .details = kElectDetails,
      .example = "  conclave elect master 10.0.0.7:8080 -- ./serve\n"
                 "  conclave elect --leader master\n"
                 "  conclave elect --listen master",
      .flags = kElectFlags},
     run_elect},
};

}  // namespace

std::span<const VerbRow> election_verbs() {
  return kElectionRows;
}

}  // namespace conclave::cli
