#include <string_view>

#include "conclave/cli/turns/turn_flags.h"
#include "conclave/cli/verbs/check_flags.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_elect(const Invocation& invocation);

namespace {

// With these flags `elect` does not campaign.
constexpr std::string_view kOtherActions = "leader listen list break hand-over";

constexpr Flag kElectFlags[] = {
    kTtlFlag,
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for the leadership; 0: not at all (without it: for ever)"},
    kConflictFlag,
    kQuietFlag,
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "leader",
     .help = "print the leader's value instead; exit status 1 if nobody leads",
     .acts_on_existing = true,
     .excludes = "VALUE check"},
    {.name = "listen",
     .letter = 'l',
     .help = "print each new leader instead",
     .acts_on_existing = true,
     .excludes = "VALUE check"},
    {.name = "vacancies", .help = "with --listen: also print when nobody leads", .needs = "listen"},
    {.name = "priority",
     .kind = FlagKind::number,
     .fallback = "0",
     .help = "when a term ends, the candidate with the highest number leads",
     .excludes = "priority-from leader listen list break hand-over"},
    {.name = "priority-from",
     .kind = FlagKind::text,
     .help = "shell line that prints the priority; run at the pace of --check-interval",
     .input = InputKind::line,
     .excludes = kOtherActions},
    {.name = "stay",
     .help = "stand again after a loss, an outage or a hand-over",
     .excludes = kOtherActions},
    {.name = "hooks",
     .kind = FlagKind::text,
     .help = "folder with executables named check, priority-from, on-leader, on-follower and "
             "on-demote; each stands for that flag, unless the flag is given",
     .input = InputKind::path,
     .excludes = kOtherActions},
    {.name = "on-leader",
     .kind = FlagKind::text,
     .help = "shell line that promotes; if it fails, the turn passes on",
     .input = InputKind::line,
     .excludes = kOtherActions},
    {.name = "on-follower",
     .kind = FlagKind::text,
     .help = "shell line that follows $CONCLAVE_LEADER; repeated if it fails",
     .input = InputKind::line,
     .excludes = kOtherActions},
    {.name = "on-demote",
     .kind = FlagKind::text,
     .help = "shell line that demotes, also if conclave is killed; repeated if it fails",
     .input = InputKind::line,
     .excludes = kOtherActions},
    {.name = "hook-timeout",
     .kind = FlagKind::duration,
     .help = "a hook has failed after this time (without it: 1m; --ttl for --on-demote)",
     .excludes = kOtherActions},
    {.name = "follow-timeout",
     .kind = FlagKind::duration,
     .help = "--on-follower has failed after this time (without it: --hook-timeout; without "
             "either: 1m, or 24h with --hooks)",
     .excludes = kOtherActions},
    {.name = "register",
     .kind = FlagKind::text,
     .help = "announce VALUE as this service while it leads, as TEXT-replica while it follows",
     .input = InputKind::key_part,
     .excludes = kOtherActions},
    {.name = "preempt",
     .help = "ask a leader of a lower --priority to hand over",
     .excludes = kOtherActions},
    {.name = "hand-over",
     .kind = FlagKind::text,
     .help = "make the leader stop, and the candidate with this VALUE lead, instead",
     .acts_on_existing = true,
     .excludes = "VALUE COMMAND check leader listen list break"},
    {.name = "list",
     .help = "show the candidates instead; without NAME, those of all elections",
     .acts_on_existing = true,
     .excludes = "VALUE check"},
    {.name = kBreakFlag.name,
     .kind = kBreakFlag.kind,
     .help = kBreakFlag.help,
     .acts_on_existing = true,
     .excludes = "VALUE check"},
};
constexpr auto kElectAndCheckFlags = with_check_flags(kElectFlags);

constexpr std::string_view kElectDetails =
    "Campaigns under NAME with VALUE and, once elected, prints key and value and leads until\n"
    "interrupted, or runs COMMAND while leading (as conclave lock does, with CONCLAVE_FENCE,\n"
    "CONCLAVE_ELECTION_NAME, ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment).\n"
    "\n"
    "With --check only a healthy candidate stands, and a leader that fails it steps down. Hooks\n"
    "run one at a time. They find CONCLAVE_ELECTION_NAME, CONCLAVE_VALUE, and the leader's\n"
    "value and fence as CONCLAVE_LEADER and CONCLAVE_FENCE. What they leave behind is ended,\n"
    "unless --leave-running is given.";

constexpr VerbRow kElectionRows[] = {
    {{.name = "elect",
      .operands = "NAME [VALUE]",
      .operands_min = 0,
      .operands_max = 2,
      .operand_inputs = {InputKind::exclusive_name},
      .takes_command = true,
      .holds_turn = true,
      .summary = "campaign for leadership, or show who leads",
      .details = kElectDetails,
      .example = "  conclave elect master 10.0.0.7:8080 -- ./serve\n"
                 "  conclave elect db 10.0.0.7:6379 --stay --check 'redis-cli ping' \\\n"
                 "    --on-leader ./promote.sh --on-follower ./follow.sh --on-demote ./demote.sh\n"
                 "  conclave elect --leader master\n"
                 "  conclave elect --listen master",
      .flags = kElectAndCheckFlags},
     run_elect},
};

}  // namespace

std::span<const VerbRow> election_verbs() {
  return kElectionRows;
}

}  // namespace conclave::cli
