#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/until_signal.h"
#include "conclave/mirror/driver/mirror_job.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kToFlag{"to", ValueKind::path};
constexpr TextFlag kDestPrefixFlag{"dest-prefix", ValueKind::prefix};
constexpr TextFlag kDestCacertFlag{"dest-cacert", ValueKind::path};
constexpr TextFlag kDestCertFlag{"dest-cert", ValueKind::path};
constexpr TextFlag kDestKeyFlag{"dest-key", ValueKind::path};
constexpr BooleanFlag kReplaceFlag{"replace"};
constexpr BooleanFlag kMirrorOnceFlag{"once"};

bool names_directory(const std::string& to) {
  if (to.contains("://")) return false;
  std::error_code unknown;  // on an error, `to` does not count as a directory
  return to.contains('/') || std::filesystem::is_directory(to, unknown);
}

ClientOptions destination_flags(const Arguments& arguments) {
  ClientOptions options;
  options.endpoints = arguments.list(kToFlag);
  options.key_namespace = arguments.get(kNamespaceFlag);
  options.bare_namespace = arguments.get(kBareNamespaceFlag);
  options.auto_sync_interval = arguments.get(kAutoSyncIntervalFlag);
  options.dial_timeout = arguments.get(kDialTimeoutFlag);
  options.request_timeout = arguments.get(kCommandTimeoutFlag);
  options.tls.ca_file = arguments.get(kDestCacertFlag);
  options.tls.cert_file = arguments.get(kDestCertFlag);
  options.tls.key_file = arguments.get(kDestKeyFlag);
  set_login(arguments, kDestUserFlag, kDestPasswordFileFlag, options);
  return options;
}

Result<mirror::JobOptions> mirror_flags(const Arguments& arguments) {
  const std::string to = arguments.get(kToFlag);
  if (to.empty()) {
    return usage_error("mirror needs --to with endpoints or a directory");
  }
  for (const TextFlag flag :
       {kDestPrefixFlag, kDestUserFlag, kDestCacertFlag, kDestCertFlag, kDestKeyFlag}) {
    if (arguments.has(flag) && names_directory(to))
      return usage_error(dashed(flag) + " has no effect, because --to names a directory");
  }
  const auto access =
      FileAccess::parse(arguments.if_given(kOwnerFlag), arguments.if_given(kModeFlag));
  if (!access) return access.error();
  if ((arguments.has(kOwnerFlag) || arguments.has(kModeFlag)) && !names_directory(to))
    return usage_error("--owner and --mode have no effect, because --to names a cluster");
  const std::string& prefix = arguments.operands.at(0);
  const std::string dest_prefix = arguments.if_given(kDestPrefixFlag).value_or(prefix);
  // An unset shell variable gives an empty prefix, and --replace would then wipe the destination.
  const bool takes_all = !names_directory(to) && dest_prefix.empty();
  if (takes_all && arguments.get(kReplaceFlag) &&
      !(prefix.empty() && arguments.has(kDestPrefixFlag))) {
    return usage_error(
        "the prefix is empty, so --replace would delete all other keys of the destination. If you "
        "mean that, " +
        std::string(prefix.empty() ? "add --dest-prefix ''"
                                   : "run del --from-key '' there, and leave out --replace"));
  }
  return mirror::JobOptions{.copy = {.prefix = prefix,
                                     .dest_prefix = dest_prefix,
                                     .timeout = arguments.get(kCommandTimeoutFlag),
                                     .once = arguments.get(kMirrorOnceFlag),
                                     .replaces = arguments.get(kReplaceFlag),
                                     .key_namespace = arguments.get(kNamespaceFlag)},
                            .to = to,
                            .destination = names_directory(to)
                                               ? std::nullopt
                                               : std::optional(destination_flags(arguments)),
                            .access = *access,
                            .quiet = arguments.get(kQuietFlag)};
}

int run_mirror(const Arguments& arguments) {
  const auto options = mirror_flags(arguments);
  if (!options) return fail(options.error());
  return run_until_signal(arguments, [&options](Client& source, const std::stop_token& stop) {
    return exit_status_of(mirror::run_job(*options, source, say, stop), stop);
  });
}

constexpr Flag kMirrorFlags[] = {
    {kToFlag, {.help = "endpoints of another cluster, separated by commas, or a directory"}},
    {kDestPrefixFlag, {.help = "prefix of the copied keys, instead of PREFIX"}},
    {kDestUserFlag, {.help = "NAME:PASSWORD for the other cluster"}},
    {kDestPasswordFileFlag, {.help = "file whose first line is the password of --dest-user NAME"}},
    {kDestCacertFlag,
     {.help = "PEM file: the authority that signed the other cluster's certificate"}},
    {kDestCertFlag, {.help = "PEM file: the client's certificate for the other cluster"}},
    {kDestKeyFlag, {.help = "PEM file: the key of --dest-cert"}},
    {kOwnerFlag, {.help = "USER, USER:GROUP or :GROUP for new files"}},
    {kModeFlag, {.help = "permissions for new files (default: 600, or 640 with a GROUP)"}},
    {kReplaceFlag,
     {.help = "make the copy equal to the source, even if that deletes or overwrites data"}},
    {kMirrorOnceFlag, {.help = "copy what has changed, and exit"}},
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors"}},
};

constexpr std::string_view kMirrorDetails =
    "Copies the keys that begin with PREFIX, and then copies every change, including deletions. So "
    "the copy is no backup. An empty PREFIX selects all keys. After a restart, the mirror "
    "continues where it stopped. It waits while either side is unreachable or full. If the "
    "destination loses keys, the mirror copies them again.\n"
    "\n"
    "The mirror protects the destination in these ways:\n"
    "  - It overwrites only keys that conclave mirror wrote.\n"
    "  - It deletes a key only if it has evidence that the key was deleted in the source, and "
    "not lost in a restore.\n"
    "  - It exits with status 1 if the source was wiped or restored.\n"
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
    "  - --namespace applies to both clusters. To copy into another namespace, use none, and write "
    "PREFIX and --dest-prefix in full.\n"
    "\n"
    "The destination is a directory if --to contains a / or names an existing directory. Each key "
    "then becomes a file, and each / in a key begins a subdirectory. Files are replaced "
    "atomically. Only the mirror's user can read a new copy, unless you give --owner or --mode. An "
    "existing copy keeps its modes. The mirror keeps its records in %state and %names, and keys "
    "with very long names in %long/.";

constexpr Verb kMirrorVerbs[] = {
    {.name = "mirror",
     .operands = "PREFIX",
     .operand_kinds = {ValueKind::prefix},
     .summary = "keep a copy of keys in another cluster or in files",
     .details = kMirrorDetails,
     .example = "  conclave mirror config/ --to 10.1.0.1:2379,10.1.0.2:2379\n"
                "  conclave mirror config/app/ --to /etc/app/",
     .flags = kMirrorFlags,
     .run = run_mirror},
};

}  // namespace

extern constexpr VerbTable kMirrorTable = kMirrorVerbs;

}  // namespace conclave::cli
