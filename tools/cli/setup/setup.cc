#include <cstdlib>
#include <ctime>
#include <optional>

#include "conclave/base/text/display.h"
#include "conclave/cli/args/shared_flags.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/recipe_permissions.h"
#include "conclave/setup/install.h"
#include "conclave/setup/issuing.h"
#include "conclave/setup/members.h"
#include "conclave/setup/restore.h"
#include "conclave/setup/revoking.h"

namespace conclave::cli {
namespace {

constexpr BooleanFlag kDryRunFlag{"dry-run"};
constexpr TextFlag kDirFlag{"dir", ValueKind::path};
constexpr NumberFlag kDaysFlag{"days"};
constexpr BooleanFlag kEnableAuthFlag{"enable-auth"};
constexpr BooleanFlag kCrlInstalledFlag{"crl-installed"};
constexpr TextFlag kReplacesFlag{"replaces", ValueKind::word};
constexpr BooleanFlag kSetupForceFlag{"force"};
constexpr BooleanFlag kIfNeededFlag{"if-needed"};
constexpr BooleanFlag kForRestoreFlag{"for-restore"};
constexpr TextFlag kRootFlag{"root", ValueKind::path};
constexpr TextFlag kRestoreIdFlag{"id", ValueKind::word};

Result<void> issue_cluster(const setup::IssuingOptions& options, const Arguments& arguments) {
  return setup::set_up_cluster(options, arguments.operands, arguments.get(kForRestoreFlag));
}

Result<void> issue_certificate(const setup::IssuingOptions& options, const Arguments& arguments) {
  return setup::set_up_certificate(options, arguments.operands);
}

Result<void> issue_client(setup::IssuingOptions options, const Arguments& arguments) {
  const std::vector<std::string> lines = arguments.get(kForFlag);
  if (const auto checked = permissions_for(lines, ""); !checked) return checked.error();
  const setup::WantedPermissions wanted = [&lines](const std::string& key_namespace) {
    return permissions_for(lines, key_namespace).value();
  };
  if (arguments.has(kNamespaceFlag)) options.key_namespace = arguments.get(kNamespaceFlag);
  // Only --namespace changes a client's namespace. The variable may be meant for the administrator.
  options.changes_namespace = arguments.origin(kNamespaceFlag) == dashed(kNamespaceFlag);
  options.enables_authentication = arguments.get(kEnableAuthFlag);
  options.is_crl_installed = arguments.get(kCrlInstalledFlag);
  return setup::set_up_clients(options, arguments.operands,
                               arguments.has(kForFlag) ? wanted : nullptr);
}

Result<void> issue_member(const setup::IssuingOptions& options, const Arguments& arguments) {
  return setup::set_up_member(options, arguments.get(kReplacesFlag), arguments.operands.front());
}

Result<void> take_member_out(const setup::IssuingOptions& options, const Arguments& arguments) {
  return setup::remove_member(options, arguments.operands.front());
}

Result<void> revoke_certificates(const setup::IssuingOptions& options, const Arguments& arguments) {
  if (arguments.operands.empty()) return setup::confirm_revocations(options);
  return setup::revoke_host(options, arguments.operands.front(), arguments.get(kSetupForceFlag));
}

int run_certificate_list(const Arguments& arguments) {
  const auto listed = setup::list_certificates(arguments.get(kDirFlag));
  if (!listed) return fail(listed.error());
  const std::time_t now = std::time(nullptr);
  Rows rows{{"NAME", "KIND", "ENDS", "STATE"}};
  for (const auto& [name, kind, validity, is_revoked] : *listed) {
    const char* state = validity.expires_soon(now) ? "due" : "valid";
    if (now > validity.not_after) state = "expired";
    rows.push_back(
        {name, std::string(kind), utc_text(validity.not_after), is_revoked ? "revoked" : state});
  }
  return print(aligned(rows));
}

template <auto kIssue>
int run_setup(const Arguments& arguments) {
  Result<ClientOptions> connection = client_options(arguments);
  if (!connection) return fail(connection.error());
  if (!arguments.has(kEndpointsFlag)) connection->endpoints.clear();
  const setup::IssuingOptions options{.directory = arguments.get(kDirFlag),
                                      .days = arguments.get(kDaysFlag),
                                      .is_dry_run = arguments.get(kDryRunFlag),
                                      .connection = *connection,
                                      .is_only_if_needed = arguments.get(kIfNeededFlag)};
  const Result<void> done = kIssue(options, arguments);
  return done ? 0 : fail(done.error());
}

int run_install(const Arguments& arguments) {
  // Turn off gRPC's log of failed handshakes, because our own message names the cause.
  ::setenv("GRPC_VERBOSITY", "NONE", 0);  // NOLINT(concurrency-mt-unsafe): one thread yet
  const Result<void> done = setup::install({.bundle_path = arguments.operands.front(),
                                            .root = arguments.get(kRootFlag),
                                            .is_forced = arguments.get(kSetupForceFlag),
                                            .is_dry_run = arguments.get(kDryRunFlag),
                                            .dial_timeout = arguments.get(kDialTimeoutFlag),
                                            .request_timeout = arguments.get(kCommandTimeoutFlag)});
  return done ? 0 : fail(done.error());
}

int run_setup_restore(const Arguments& arguments) {
  const Result<void> done =
      setup::restore({.snapshot_path = arguments.operands.front(),
                      .bundle_path = arguments.operands.size() > 1 ? arguments.operands.back() : "",
                      .id = arguments.get(kRestoreIdFlag),
                      .root = arguments.get(kRootFlag),
                      .is_forced = arguments.get(kSetupForceFlag),
                      .is_dry_run = arguments.get(kDryRunFlag)});
  return done ? 0 : fail(done.error());
}

constexpr Flag kSetupDryRunRow{kDryRunFlag, {.help = "only say what would change"}};
constexpr Flag kSetupListFlags[] = {
    {kDirFlag, {.help = "directory of the CA and the bundles (default: ~/conclave-ca)"}}};
constexpr Flag kIssuerFlags[] = {
    kSetupListFlags[0],
    {kDaysFlag, {.fallback = "730", .help = "how long new certificates are valid"}},
    {kIfNeededFlag,
     {.help = "renew a certificate only if it is missing, wrong, revoked or near its end, and "
              "never replace or revoke a name for a second time"}},
    kSetupDryRunRow};
constexpr auto kSetupClusterFlags = concatenated(
    {{kForRestoreFlag,
      {.help = "the cluster is gone, and will be restored on the members that you name"}}},
    kIssuerFlags);
constexpr auto kSetupRevokeFlags = concatenated(
    {{kSetupForceFlag,
      {.help = "revoke an unknown name or address, or a listed member that cannot be reached"}}},
    kIssuerFlags);
constexpr auto kSetupClientFlags = concatenated(
    {kForRow,
     {kEnableAuthFlag, {.help = "turn authentication on, also if you have made the CA yourself"}},
     {kCrlInstalledFlag,
      {.help = "use a revoked name again; the members that run etcd have loaded "
               "revoked.crl"}}},
    kIssuerFlags);
constexpr auto kSetupMemberFlags =
    concatenated({{kReplacesFlag, {.help = "name of the member that goes"}}}, kIssuerFlags);
constexpr Flag kInstallFlags[] = {
    {kSetupForceFlag,
     {.help = "install although this machine has another name or address, or has used other "
              "endpoints; it never replaces a CA or data"}},
    {kRootFlag,
     {.fallback = "/", .help = "write the files below this directory instead, and start nothing"}},
    kSetupDryRunRow};
constexpr Flag kSetupRestoreFlags[] = {
    {kRestoreIdFlag,
     {.help = "the id that a run without this flag has printed; the same for all members"}},
    {kSetupForceFlag,
     {.help = "restore although former members still run elsewhere, the snapshot has no "
              "authentication, fencing tokens may fall, or this machine lacks the bundle's "
              "address"}},
    {kRootFlag,
     {.fallback = "/", .help = "use the files below this directory instead, and start nothing"}},
    kSetupDryRunRow};

constexpr Verb kSetupVerbs[] = {
    {.name = "setup cluster",
     .operands = "[NAME=ADDRESS…]",
     .operand_kinds = {ValueKind::word},
     .summary = "make a CA, and a bundle for each member of a new cluster",
     .details = "Run this on your workstation, with one, three or five members. ADDRESS is an IP "
                "address or a host name. A member uses the ports 2379 to 2381, or three from the "
                "port that you append. Without operands, this renews the certificates of the "
                "members and the administrator, and takes the list of members from the cluster if "
                "it answers.",
     .example = "  conclave setup cluster a=10.0.0.1 b=10.0.0.2 c=10.0.0.3\n"
                "  conclave setup cluster",
     .flags = kSetupClusterFlags,
     .run = run_setup<issue_cluster>},
    {.name = "setup client",
     .operands = "NAME [NAME…]",
     .operand_kinds = {ValueKind::word, ValueKind::word},
     .summary = "give machines the permissions for the commands that they will run",
     .details =
         "NAME is a machine's host name. This creates a user for each machine, and makes "
         "its bundle. Repeat it to add permissions or to renew the certificate. It takes no "
         "permission away. With --namespace, the permissions lie in that namespace, and the bundle "
         "makes it the machine's default. Later calls keep it.",
     .example = "  conclave setup client db-1 db-2 db-3 --for 'elect db --register db'\n"
                "  conclave setup client db-1 --for 'rollout run upgrades'",
     .flags = kSetupClientFlags,
     .run = run_setup<issue_client>},
    {.name = "setup install",
     .operands = "BUNDLE",
     .operand_kinds = {ValueKind::path},
     .summary = "install a bundle on this machine, and try the connection",
     .details = "If BUNDLE is -, the bundle is read from standard input, as through ssh.",
     .example = "  conclave setup install a.bundle\n"
                "  conclave setup install db-1.bundle --dry-run",
     .flags = kInstallFlags,
     .run = run_install},
    {.name = "setup list",
     .summary = "show the latest certificate of each machine, and when it ends",
     .example = "  conclave setup list",
     .flags = kSetupListFlags,
     .run = run_certificate_list},
    {.name = "setup renew",
     .summary = "renew the certificates that are due, and update the bundles",
     .details = "A certificate is due in its last 30 days, or in the last quarter of its life if "
                "that is shorter, and after you have replaced the CA. A revoked machine gets none.",
     .example = "  conclave setup renew",
     .flags = kIssuerFlags,
     .run = run_setup<[](auto& options, auto&) { return setup::renew_certificates(options); }>},
    {.name = "setup member",
     .operands = "NAME=ADDRESS",
     .operand_kinds = {ValueKind::word},
     .summary = "add a member or replace a stopped one, and make its bundle",
     .example = "  conclave setup member d=10.0.0.4 --replaces c",
     .flags = kSetupMemberFlags,
     .run = run_setup<issue_member>},
    {.name = "setup remove",
     .operands = "NAME",
     .operand_kinds = {ValueKind::word},
     .summary = "remove a member from the cluster and from the bundles",
     .example = "  conclave setup remove c",
     .flags = kIssuerFlags,
     .run = run_setup<take_member_out>},
    {.name = "setup revoke",
     .operands = "[NAME]",
     .operand_kinds = {ValueKind::word},
     .summary = "revoke all certificates of a machine, and take its permissions away",
     .details = "NAME is a client, a member, or root for the administrator. A running member "
                "keeps its present certificate, and the command lists what stays valid. Write "
                "NAME=ADDRESS for a former member that the directory has not recorded. The "
                "command fails unless every member confirms that it refuses the "
                "certificates. Without NAME, it gives the cluster any earlier revocation that it "
                "lacks, and checks the members again.",
     .example = "  conclave setup revoke db-1\n"
                "  conclave setup revoke",
     .flags = kSetupRevokeFlags,
     .run = run_setup<revoke_certificates>},
    {.name = "setup admin",
     .summary = "make a bundle with all permissions, for the machine that takes backups",
     .example = "  conclave setup admin",
     .flags = kIssuerFlags,
     .run = run_setup<[](auto& options, auto&) { return setup::set_up_administrator(options); }>},
    {.name = "setup certificate",
     .operands = "HOST [HOST…]",
     .operand_kinds = {ValueKind::word, ValueKind::word},
     .summary = "make a CA, and one certificate for all members in containers",
     .details = "Use this instead of setup cluster if all members get the same files, as the pods "
                "of a StatefulSet do. It writes ca.pem, member.pem and member.key for the members, "
                "and admin.env for you. The certificate is valid for each HOST, which may begin "
                "with *., and for 127.0.0.1. admin.env expects the cluster at 127.0.0.1:2379, so "
                "forward that port to a member. Repeat the command to renew the certificates.",
     .example = "  conclave setup certificate conclave.prod.svc '*.conclave-members.prod.svc'",
     .flags = kIssuerFlags,
     .run = run_setup<issue_certificate>},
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

extern constexpr VerbTable kSetupTable = kSetupVerbs;

}  // namespace conclave::cli
