#include <span>

#include "conclave/cli/verbs/context.h"
#include "conclave/setup/restore.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kRestoreIdFlag{"id", ValueKind::word};
constexpr BooleanFlag kRestoreForceFlag{"force"};
constexpr TextFlag kRestoreRootFlag{"root", ValueKind::path};
constexpr BooleanFlag kRestoreDryRunFlag{"dry-run"};

int run_setup_restore(const Arguments& arguments) {
  const Result<void> done =
      setup::restore({.snapshot_path = arguments.operands.front(),
                      .bundle_path = arguments.operands.size() > 1 ? arguments.operands.back() : "",
                      .id = arguments.get(kRestoreIdFlag),
                      .root = arguments.get(kRestoreRootFlag),
                      .is_forced = arguments.get(kRestoreForceFlag),
                      .is_dry_run = arguments.get(kRestoreDryRunFlag)});
  return done ? 0 : fail(done.error());
}

constexpr Flag kSetupRestoreFlags[] = {
    {kRestoreIdFlag,
     {.help = "the id that a run without this flag has printed; the same for all members"}},
    {kRestoreForceFlag,
     {.help = "restore although former members still run elsewhere, the snapshot has no "
              "authentication, fencing tokens may fall, or this machine lacks the bundle's "
              "address"}},
    {kRestoreRootFlag,
     {.fallback = "/", .help = "use the files below this directory instead, and start nothing"}},
    {kRestoreDryRunFlag, {.help = "only say what would change"}}};

constexpr Verb kSetupRestoreVerbs[] = {
    {.name = "setup restore",
     .operands = "SNAPSHOT [BUNDLE]",
     .operand_kinds = {ValueKind::path, ValueKind::path},
     .summary = "replace this member's data by a snapshot, and start the member",
     .details = "Without --id, this only checks the snapshot, and prints a command with a new id. "
                "Run that command on every member. It keeps the former data. You can repeat it: "
                "it completes an interrupted restore, and leaves a finished one alone.\n"
                "\n"
                "On a new machine or at a new address, also name the member's BUNDLE, and do not "
                "run setup install.",
     .example = "  conclave setup restore backup.db --dry-run\n"
                "  conclave setup restore backup.db --id 1798686245-5c1d09e7",
     .flags = kSetupRestoreFlags,
     .run = run_setup_restore},
};

}  // namespace

extern constexpr VerbTable kSetupRestoreTable = kSetupRestoreVerbs;

}  // namespace conclave::cli
