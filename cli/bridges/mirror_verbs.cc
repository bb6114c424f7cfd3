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
    {.name = "replace", .help = "make the copy equal to the source, whatever that destroys"},
    {.name = "once", .help = "copy what has changed, and exit"},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kMirrorDetails =
    "Copies the keys that begin with PREFIX (\"\": all), and then every change, deletions\n"
    "included. After a restart it continues where it was. It waits while a side is unreachable\n"
    "or full, and copies again what the destination has lost.\n"
    "\n"
    "It deletes a key if the source's history shows the deletion or, after a compaction, if a\n"
    "younger key has survived. Otherwise the source may have been restored from a backup, so the\n"
    "key is kept. It overwrites only what a mirror wrote. A line on stderr names each key that it\n"
    "keeps or leaves. With --once, exit status 0 means that the keys which a mirror wrote equal\n"
    "the source's, and that none is missing.\n"
    "\n"
    "It refuses to go on if the source was wiped or restored, and to start if the destination has\n"
    "only keys of others, or a copy of another prefix or cluster. --replace overrides all this:\n"
    "use it once, not in a service's command line. Files of others in a directory stay even so.\n"
    "\n"
    "A transaction of up to 100 keys is also one transaction in the other cluster. Keys with a\n"
    "lease get one there with the same TTL, a minute at least, which the mirror renews: they\n"
    "expire when no mirror runs. With --once, copies have no lease, except those of locks,\n"
    "elections and the other recipes. If two mirrors write to the same prefix, the one that was\n"
    "started first ends. A mirror that would close a circle is refused.\n"
    "\n"
    "If --to has a \"/\" or is an existing directory, each key becomes a file in it, and each\n"
    "\"/\" in a key begins a subfolder. A file is replaced as a whole. %state and %names record\n"
    "what the mirror has written. Keys whose names are too long for a file are in %long/.";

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
