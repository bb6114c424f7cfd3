#include <string_view>

#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_mirror(const Invocation& invocation);

namespace {

constexpr Flag kMirrorFlags[] = {
    {.name = "to",
     .kind = FlagKind::text,
     .help = "endpoints of another cluster, separated by commas, or a directory",
     .input = InputKind::path},
    {.name = "dest-prefix",
     .kind = FlagKind::text,
     .help = "prefix of the copied keys, instead of PREFIX",
     .input = InputKind::prefix},
    {.name = "dest-user",
     .kind = FlagKind::text,
     .help = "NAME:PASSWORD for the other cluster",
     .input = InputKind::login},
    {.name = "dest-password-file",
     .kind = FlagKind::text,
     .help = "file whose first line is the password of --dest-user NAME",
     .input = InputKind::path},
    {.name = "dest-cacert",
     .kind = FlagKind::text,
     .help = "PEM file: the authority that signed the other cluster's certificate",
     .input = InputKind::path},
    {.name = "dest-cert",
     .kind = FlagKind::text,
     .help = "PEM file: the client's certificate for the other cluster",
     .input = InputKind::path},
    {.name = "dest-key",
     .kind = FlagKind::text,
     .help = "PEM file: the key of --dest-cert",
     .input = InputKind::path},
    {.name = "replace",
     .help = "make the copy equal to the source, even if that deletes or overwrites data"},
    {.name = "once", .help = "copy what has changed, and exit"},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kMirrorDetails =
    "Copies the keys that begin with PREFIX, and then copies every change, including "
    "deletions. An empty PREFIX selects all keys. After a restart, the mirror continues where "
    "it stopped. It waits while either side is unreachable or full. If the destination loses "
    "keys, the mirror copies them again.\n"
    "\n"
    "The mirror protects the destination in these ways:\n"
    "  - It overwrites only keys that conclave mirror wrote.\n"
    "  - It deletes a key only if it has evidence that the key was deleted in the source, and "
    "not lost in a restore.\n"
    "  - It exits if the source was wiped or restored.\n"
    "  - It does not start if all keys in the destination belong to other programs, or are a "
    "copy of another prefix or cluster.\n"
    "\n"
    "Each key that is left alone for these reasons is named on stderr. --replace turns all "
    "four protections off, but never deletes other programs' files in a directory. Use "
    "--replace for one run, and not in a service's command line.\n"
    "\n"
    "With --once, exit status 0 means that the copy is complete and up to date. Keys that "
    "other programs wrote into the destination are not compared.\n"
    "\n"
    "If the destination is a cluster:\n"
    "  - A transaction of up to 100 keys is copied as one transaction.\n"
    "  - If a key has a lease, its copy gets a lease with the same TTL, but at least a "
    "minute. The mirror renews that lease, so the copy expires when no mirror runs.\n"
    "  - With --once, only the keys of locks, elections and the other recipes keep a lease.\n"
    "  - If two mirrors write to the same prefix, the older one exits.\n"
    "  - A mirror is refused if it would copy keys in a circle.\n"
    "\n"
    "The destination is a directory if --to contains a / or names an existing directory. Each "
    "key then becomes a file, and each / in a key begins a subdirectory. Files are replaced "
    "atomically. The mirror keeps its records in %state and %names. Keys that are too long "
    "for a file name are stored in %long/.";

constexpr VerbRow kMirrorRows[] = {
    {{.name = "mirror",
      .operands = "PREFIX",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::prefix},
      .summary = "keep a copy of keys in another cluster or in files",
      .details = kMirrorDetails,
      .example = "  conclave mirror config/ --to 10.1.0.1:2379,10.1.0.2:2379\n"
                 "  conclave mirror config/app/ --to /etc/app/ --quiet",
      .flags = kMirrorFlags},
     run_mirror},
};

}  // namespace

std::span<const VerbRow> mirror_verbs() {
  return kMirrorRows;
}

}  // namespace conclave::cli
