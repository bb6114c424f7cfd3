#include <string_view>

#include "conclave/cli/turns/turn_flags.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_once(const Invocation& invocation);

namespace {

constexpr Flag kOnceFlags[] = {
    {.name = "every",
     .kind = FlagKind::duration,
     .help = "time from one run to the next, as in 1h; the same on all machines"},
    {.name = "standby",
     .help = "wait while another machine runs COMMAND, and take over if that fails or dies"},
    {.name = "attempts",
     .kind = FlagKind::number,
     .fallback = "5",
     .help = "how often COMMAND may run in one period, if it fails or dies"},
    {.name = "ttl",
     .kind = FlagKind::duration,
     .fallback = "10",
     .help = "time after which another machine can take over if this one dies; at most 8760h"},
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for the store or, with --standby, for the others (as --every)"},
    kMaxRuntimeFlag,
    {.name = "quiet",
     .letter = 'q',
     .help = "print nothing about waiting, nor why COMMAND does not run here"},
    {.name = "label",
     .kind = FlagKind::text,
     .help = "what runs, for --list (without it: COMMAND's name)"},
    {.name = "leave-running",
     .help = "do not end processes that COMMAND leaves behind; they run on beside the next run"},
    {.name = "list",
     .help = "show the last runs instead: when, how they ended, how long they took, and where",
     .acts_on_existing = true,
     .excludes = "COMMAND"},
};

constexpr std::string_view kOnceDetails =
    "Put the same line into the crontab of every machine: one of them runs COMMAND in each period\n"
    "of --every. The others see that it is under way or done, and exit with 0; on a terminal they\n"
    "say so. Clocks that differ by less than half of --every do no harm.\n"
    "\n"
    "So a run that begins less than half of --every before the next one is due takes its place.\n"
    "For a run beside the schedule start COMMAND itself, under conclave lock if need be.\n"
    "\n"
    "If COMMAND fails, or its machine dies, it runs again on the next machine that asks within\n"
    "half of --every, or on one that waits with --standby. So COMMAND must bear being repeated; "
    "if\n"
    "it does not, set --attempts 1. Two runs never overlap: if one takes longer than --every, the\n"
    "periods meanwhile are left out, which one machine says on stderr, and --list shows.\n"
    "--max-runtime ends a run that hangs. What conclave lock promises of its COMMAND holds here\n"
    "too.\n"
    "\n"
    "COMMAND finds in its environment:\n"
    "  CONCLAVE_FENCE     a number that grows with every run; hand it to what you write to\n"
    "  CONCLAVE_JOB_NAME  NAME\n"
    "  CONCLAVE_TICK      when the period began, in seconds since 1970; a repeated run has the\n"
    "                     same\n"
    "  CONCLAVE_ATTEMPT   1 or, if this run repeats others, a higher number\n"
    "\n"
    "If COMMAND has run here, its exit status or signal passes through. 121: the store was out of\n"
    "reach for too long, and COMMAND has been ended; 124: --max-runtime has passed; 126: it\n"
    "cannot be executed; 127: it was not found.";

constexpr VerbRow kOnceRows[] = {
    {{.name = "once",
      .operands = "NAME --every TIME",
      .operands_min = 0,
      .operands_max = 1,
      .operand_inputs = {InputKind::exclusive_name},
      .takes_command = true,
      .summary = "run a command on one of many machines, once in each period",
      .details = kOnceDetails,
      .example = "  conclave once report --every 1h --max-runtime 50m -- ./report.sh\n"
                 "  conclave once backup --every 24h --standby --ttl 1m -- ./backup.sh\n"
                 "  conclave once --list\n"
                 "  conclave once --list report -w json",
      .flags = kOnceFlags},
     run_once},
};

}  // namespace

std::span<const VerbRow> once_verbs() {
  return kOnceRows;
}

}  // namespace conclave::cli
