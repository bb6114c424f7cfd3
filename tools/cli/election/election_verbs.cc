#include <string_view>

#include "conclave/cli/args/database_flag.h"
#include "conclave/cli/election/elect_flags.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/check_flags.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/failover/summary.h"
#include "conclave/registry/summary.h"

namespace conclave::cli {
namespace {

constexpr Flag kElectFlags[] = {
    {kDatabaseFlag,
     {.help = "postgresql or redis: use the recommended flags and the shipped hooks; they are "
              "listed above",
      .goes_with_actions = true}},
    kTtlRow,
    {kTimeoutFlag,
     {.help = "how long to wait for the leadership, a switchover, a pause or a break; with 0, "
              "campaign only "
              "if nobody leads (default: no limit)"}},
    kConflictRow,
    kQuietRow,
    kMaxRuntimeRow,
    kKillAfterRow,
    kLeaveRunningRow,
    {kStayFlag, {.help = "campaign again after a term has ended, until conclave gets a signal"}},
    {kPriorityFlag,
     {.fallback = "0", .help = "when a term ends, the candidate with the highest number leads"}},
    {kPriorityFromFlag,
     {.help = "shell command that prints the candidate's position, such as a replication offset; "
              "the highest position leads; it runs every --check-interval",
      .excludes = "priority"}},
    {kMaxLagFlag,
     {.help = "lead only if this candidate has followed the last leader, and its position is at "
              "most N below that leader's"}},
    {kCopiesFlag,
     {.help = "the service acknowledges a write only when N candidates have it, the leader "
              "included; lead only if this candidate must have every such write; 1 lets a failover "
              "lose writes (default without --max-lag: the leader's N, or 2 with the hooks for "
              "PostgreSQL and Redis)"}},
    {kNeverLeadFlag,
     {.help = "follow the leader, but never become the leader",
      .excludes = "COMMAND preempt timeout"}},
    {kFailsafeFlag,
     {.help = "keep the leader promoted while no candidate can reach the cluster; give the "
              "HOST:PORT at which this candidate listens for UDP from the others"}},
    {kElectHttpFlag,
     {.help = "answer the health checks of load balancers at this HOST:PORT or :PORT, as Patroni "
              "does: /primary, /replica, /replica?lag=16MB, /read-only and /health"}},
    {kPreemptFlag, {.help = "ask a leader with a lower priority to hand over"}},
    {kHooksFlag,
     {.help = "folder with executables named check, priority-from, on-leader, on-follower and "
              "on-demote, and optionally monitor, before-hand-over, on-detach and set-copies; a "
              "flag of the same name overrides the file; give it twice for a database and its "
              "virtual address"}},
    {kOnLeaderFlag,
     {.help = "shell line that promotes the service; if it fails, the next candidate leads"}},
    {kOnFollowerFlag,
     {.help = "shell line that makes the service follow $CONCLAVE_LEADER; repeated if it fails"}},
    {kOnDemoteFlag,
     {.help =
          "shell line that demotes the service, also if conclave is killed; repeated if it fails"}},
    {kOnDetachFlag,
     {.help = "needed for --copies: shell line that makes the service take no more data from the "
              "last leader"}},
    {kBeforeHandOverFlag,
     {.help =
          "shell line that runs on the leader before a switchover; if it fails, the leader stays"}},
    {kSetCopiesFlag,
     {.help = "for --go-alone: shell line that sets how many servers must have each write"}},
    {kHookTimeoutFlag,
     {.help = "a hook has failed after this time without progress (default: 1m, but one TTL for "
              "--on-demote)"}},
    {kFollowTimeoutFlag,
     {.help = "--on-follower has failed after this time (default: --hook-timeout if you give it; "
              "otherwise 1m, or 24h with --hooks)"}},
    {kRegisterFlag,
     {.help = "register VALUE as the service TEXT while this candidate leads, and as TEXT-replica "
              "while it follows",
      .recipe = &kServiceRecipe}},
    {kLeaderFlag,
     {.help = "print the leader's value once it is promoted; exit with status 1 if nobody leads",
      .acts_on_existing = true,
      .excludes = "VALUE"}},
    {kElectListenFlag,
     {.letter = 'l',
      .help = "keep running, and print each new leader",
      .acts_on_existing = true,
      .excludes = "VALUE"}},
    {kVacanciesFlag,
     {.help = "with --listen: also print when nobody leads",
      .needs = "listen",
      .goes_with_actions = true}},
    {kTableFlag,
     {.help = "show each candidate's host, role, state and lag; without NAME, for all elections",
      .acts_on_existing = true,
      .excludes = "VALUE"}},
    {kListFlag,
     {.help = "like --table, but show the queue with its fences, for scripts",
      .acts_on_existing = true,
      .excludes = "VALUE"}},
    {kHistoryFlag,
     {.help = "show the last 20 terms, and why each ended",
      .acts_on_existing = true,
      .excludes = "VALUE"}},
    {kHandOverFlag,
     {.help = "switchover: demote the leader, and promote the candidate with this VALUE, or on "
              "the host with this name or address; if several fit, write VALUE@HOST",
      .acts_on_existing = true,
      .excludes = "VALUE",
      .waits = true}},
    {kStepDownFlag,
     {.help = "hand over to the best other candidate",
      .acts_on_existing = true,
      .excludes = "VALUE",
      .waits = true}},
    {kGoAloneFlag,
     {.help = "let a leader with --copies accept writes without a replica, until one has caught "
              "up; a replica that may lack those writes is not promoted",
      .acts_on_existing = true,
      .excludes = "VALUE",
      .waits = true}},
    {kPauseFlag,
     {.help = "for maintenance: keep the leader, and run no hooks until --resume",
      .acts_on_existing = true,
      .excludes = "VALUE",
      .waits = true}},
    {kElectResumeFlag,
     {.help = "end the pause; the leader runs --on-leader again",
      .acts_on_existing = true,
      .excludes = "VALUE",
      .waits = true}},
    {kElectForceFlag,
     {.help = "accept a loss of data; with --hand-over or --step-down: ignore --max-lag, --copies "
              "and a failed demotion; with --resume: resume even if conclave is not running on the "
              "leader, or the candidate with the data cannot lead; with --forget: ignore --copies "
              "and a failed demotion; with --go-alone: accept candidates without --copies; "
              "with --break: do not wait for the leader's demotion",
      .goes_with_actions = true}},
    {kElectForgetFlag,
     {.help = "stop waiting for the candidate with this VALUE or host, which is gone for good",
      .acts_on_existing = true,
      .excludes = "VALUE"}},
    {kBreakFlag,
     {.help = kBreakRow.help, .acts_on_existing = true, .excludes = "VALUE", .waits = true}},
};
constexpr auto kElectAndCheckFlags = [] {
  auto flags = concatenated(kElectFlags, kCheckFlags);
  std::ranges::find(flags, kCheckTimeoutFlag.name, &Flag::name)->help =
      "a check that takes longer has failed; --ttl and --hooks can raise the default, as described "
      "above";
  return flags;
}();

constexpr std::string_view kElectDetails =
    "Campaigns in the election NAME, and publishes VALUE while it leads. The leader runs "
    "COMMAND as conclave lock does, with CONCLAVE_FENCE, CONCLAVE_ELECTION_NAME, "
    "ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment. Without COMMAND, the leader prints "
    "its key and value, and leads until it gets a signal. To show or change an election "
    "without campaigning, leave VALUE out and give a flag such as --leader or --step-down. "
    "A VALUE of :PORT gets this host's address on the way to the cluster.\n"
    "\n"
    "With --database postgresql or redis, VALUE is the server's HOST:PORT, and the flag stands "
    "for these:\n"
    "  --stay --ttl 10 --copies 2 --failsafe HOST:7400 --register NAME\n"
    "  --hooks /usr/share/conclave/hooks/DATABASE\n"
    "\n"
    "The failsafe port is 7400 for PostgreSQL on 5432, 7401 for Redis on 6379, and otherwise "
    "PORT. Hooks that were installed with this program are used wherever they are. A flag that "
    "you give wins. Your --hooks are added to the shipped "
    "ones, unless they have a priority-from. With an action such as --list, --database has no "
    "effect.\n"
    "\n"
    "With --check, only a healthy candidate campaigns, and an unhealthy leader is demoted. "
    "Unless you give --check-timeout, a check may take a quarter of --ttl, and at least 2 s, "
    "or 7.5 s if a folder of --hooks has priority-from. "
    "Hooks run one at a time. A daemon that a hook starts keeps running. "
    "If the leader cannot reach the cluster, --on-demote has a "
    "fifth of --ttl to finish, and at most 6 s.\n"
    "\n"
    "Hooks, --check and --priority-from get these variables:\n"
    "  CONCLAVE_ELECTION_NAME  the election's NAME\n"
    "  CONCLAVE_VALUE          this candidate's VALUE\n"
    "  CONCLAVE_COPIES         the N of --copies, or 1\n"
    "  CONCLAVE_NEVER_LEAD     1 with --never-lead, or 0\n"
    "  CONCLAVE_LEADER         the leader's VALUE\n"
    "  CONCLAVE_FENCE          only for hooks: the leader's fencing token\n"
    "  CONCLAVE_REPORT         a file to which a hook may append the lines \"error TEXT\", "
    "\"warning TEXT\" and \"progress\"\n"
    "  CONCLAVE_REASON         only for --on-demote: why the term ends\n"
    "  CONCLAVE_SUCCESSOR      only for --before-hand-over: the successor's VALUE\n"
    "  CONCLAVE_WANTED_COPIES  only for --set-copies: 1, or the N of --copies\n"
    "  CONCLAVE_ROLE           only for --check and --priority-from: \"leader\" after "
    "--on-leader has succeeded, \"follower\" after --on-follower has, and otherwise \"none\"";

constexpr Verb kElectionRows[] = {
    {.name = "elect",
     .operands = "NAME [VALUE]",
     .checks_last_operand = true,
     .operand_kinds = {ValueKind::exclusive_name},
     .takes_command = true,
     .holds_turn = true,
     .summary = "campaign for leadership, or show who leads",
     .details = kElectDetails,
     .example = "  conclave elect db :5432 --database postgresql\n"
                "  conclave elect api 10.0.0.7:8080 -- ./serve\n"
                "  conclave elect db 10.0.0.7:6379 --stay --check 'redis-cli ping' \\\n"
                "    --on-leader ./promote.sh --on-follower ./follow.sh --on-demote ./demote.sh\n"
                "  conclave elect db --table\n"
                "  conclave elect db --leader\n"
                "  conclave elect db --step-down",
     .flags = kElectAndCheckFlags,
     .recipe = &kElectionRecipe,
     .run = run_elect},
};

}  // namespace

extern constexpr VerbTable kElectionTable = kElectionRows;

}  // namespace conclave::cli
