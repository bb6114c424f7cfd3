#include <string_view>

#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_endpoint_status(const Invocation& invocation);
int run_endpoint_health(const Invocation& invocation);
int run_endpoint_hashkv(const Invocation& invocation);
int run_defrag(const Invocation& invocation);
int run_member_list(const Invocation& invocation);
int run_member_add(const Invocation& invocation);
int run_member_remove(const Invocation& invocation);
int run_member_update(const Invocation& invocation);
int run_member_promote(const Invocation& invocation);
int run_move_leader(const Invocation& invocation);
int run_snapshot_save(const Invocation& invocation);
int run_snapshot_status(const Invocation& invocation);
int run_snapshot_restore(const Invocation& invocation);
int run_snapshot_export(const Invocation& invocation);
int run_alarm_list(const Invocation& invocation);
int run_alarm_disarm(const Invocation& invocation);
int run_version(const Invocation& invocation);

namespace {

constexpr Flag kEndpointFlags[] = {
    {.name = "cluster", .help = "ask every member of the cluster, not only --endpoints"}};
constexpr Flag kHashFlags[] = {
    {.name = "cluster", .help = "ask every member of the cluster, not only --endpoints"},
    {.name = "rev",
     .kind = FlagKind::number,
     .help = "compare at this revision (default: the newest that all members have)"}};
constexpr Flag kPeerUrlFlags[] = {
    {.name = "peer-urls",
     .kind = FlagKind::text,
     .help = "addresses at which the other members reach this one, separated by commas",
     .is_list = true,
     .input = InputKind::addresses}};
constexpr Flag kMemberAddFlags[] = {
    {.name = "peer-urls",
     .kind = FlagKind::text,
     .help = "addresses at which the other members reach this one, separated by commas",
     .is_list = true,
     .input = InputKind::addresses},
    {.name = "learner", .help = "add a learner, which has no vote until conclave member promote"}};
constexpr Flag kMemberListFlags[] = {
    {.name = "consistency",
     .kind = FlagKind::text,
     .fallback = "l",
     .help =
         "l (linearizable) needs a majority of the members; s (serializable) asks only one member",
     .input = InputKind::word}};

constexpr std::string_view kAlarmDetails =
    "There are two alarms:\n"
    "  NOSPACE  The store has reached its quota. Reads, deletes and compactions work, but puts "
    "and new leases are refused. conclaved clears this alarm when a tenth of the quota is free "
    "again. On etcd, you have to clear it.\n"
    "  CORRUPT  A member's data is damaged. All writes are refused.";

constexpr std::string_view kHashDetails =
    "Asks every endpoint for a hash of its data at the same revision. Members that have the "
    "same data have the same hash. If two hashes differ, the command names those members on "
    "stderr and exits with status 1.";
constexpr std::string_view kHealthDetails =
    "A member is healthy if no alarm is raised and it answers a linearizable read. Such a read "
    "needs a majority of the members. The command fails if any endpoint is unhealthy.";
constexpr std::string_view kMemberAddDetails =
    "Run this before you start the new member. NAME is the --name that you will start it with. "
    "From now on the new member counts towards the majority, unless you give --learner.\n"
    "\n"
    "The command prints the new member's settings twice: as etcd's variables on standard "
    "output, and as conclaved's flags on stderr.";
constexpr std::string_view kMemberRemoveDetails =
    "conclave member list shows each member's ID. A removed member cannot come back. To use its "
    "machine again, delete its data directory and add it as a new member.";
constexpr std::string_view kMoveLeaderDetails =
    "Makes the member ID the Raft leader. The current Raft leader must be among the endpoints; "
    "--cluster ensures that. The change takes a few milliseconds, during which writes wait or "
    "are refused.";
constexpr std::string_view kRestoreDetails =
    "Creates the data directory of one member of a new cluster. FILE is a snapshot of conclaved "
    "or of etcd 3.4 to 3.7, or the file member/snap/db of a stopped etcd.\n"
    "\n"
    "Run this once for each member, with the same file. Give it the name and the peer URLs that "
    "you will start that member with. The new cluster has the file's keys, leases, users and "
    "roles. Members of the old cluster cannot join it.\n"
    "\n"
    "The new cluster's revisions begin far above those of the old cluster, and it has no "
    "history. So new holders get higher fences than any old holder had, and watchers learn that "
    "they have missed changes.\n"
    "\n"
    "--keep-revisions keeps the revisions and the history. Use it only if the old cluster "
    "accepted no write after the snapshot, or if none of its clients will use the new cluster.";
constexpr std::string_view kSnapshotStatusDetails =
    "FILE is a snapshot of conclaved or of etcd 3.4 to 3.7, or the file member/snap/db of a "
    "stopped etcd. If FILE is -, the snapshot is read from standard input. A snapshot of etcd "
    "is then copied to $TMPDIR first.\n"
    "\n"
    "With -w json or -w fields, the output has the same fields as in etcdutl 3.7.";
constexpr std::string_view kSnapshotExportDetails =
    "Converts a snapshot of conclaved into a file that etcdutl can restore for etcd 3.4 to 3.7. "
    "The revisions, the hash of the data, the users and the roles stay the same. Leases start "
    "again with their full TTL.\n"
    "\n"
    "The output file must not exist yet, and appears only when it is complete. Use --to-etcd - "
    "to write to standard output. If FILE is -, the snapshot is read from standard input and "
    "copied to $TMPDIR first. The summary that is printed describes FILE.";
constexpr Flag kSkipHashFlag{
    "skip-hash-check", 0, FlagKind::boolean, "",
    "do not check the SHA-256 at the end of FILE; not needed for etcd's member/snap/db"};
constexpr Flag kFileLockFlag{"timeout", 0, FlagKind::duration, "2s",
                             "how long to wait for an etcd that has FILE open"};
constexpr Flag kSnapshotStatusFlags[] = {kSkipHashFlag, kFileLockFlag};
constexpr Flag kSnapshotExportFlags[] = {{.name = "to-etcd",
                                          .kind = FlagKind::text,
                                          .help = "the file to write",
                                          .input = InputKind::path},
                                         kSkipHashFlag,
                                         kFileLockFlag};
constexpr Flag kRestoreFlags[] = {
    {.name = "name",
     .kind = FlagKind::text,
     .fallback = "default",
     .help = "name of the member",
     .input = InputKind::line},
    {.name = "data-dir",
     .kind = FlagKind::text,
     .help = "data directory to create (default: NAME.conclave)",
     .input = InputKind::path},
    {"initial-cluster", 0, FlagKind::text, "",
     "NAME=URL,... of all members (default: only this one)"},
    {"initial-cluster-token", 0, FlagKind::text, "conclave-cluster",
     "text from which the cluster's id is made; use a different one for each cluster"},
    {.name = "initial-advertise-peer-urls",
     .kind = FlagKind::text,
     .fallback = "http://localhost:2380",
     .help = "peer URLs of this member",
     .input = InputKind::addresses},
    {"bump-revision", 0, FlagKind::number, "1000000000000",
     "how far above the saved revision the new cluster begins; the same for all members"},
    {"mark-compacted", 0, FlagKind::boolean, "",
     "has no effect; accepted so that scripts for etcdutl work"},
    {"keep-revisions", 0, FlagKind::boolean, "", "the same as --bump-revision 0"},
    {.name = "wal-dir",
     .kind = FlagKind::text,
     .help = "directory for the log (default: the data directory)",
     .input = InputKind::path},
    {"initial-memory-map-size", 0, FlagKind::number, "",
     "has no effect; accepted so that scripts for etcdutl work"},
    kSkipHashFlag,
    kFileLockFlag,
};

constexpr std::string_view kSnapshotDetails =
    "Saves one member's copy of the store, in the format of that member's server. If you give "
    "several endpoints, the first one that is in contact with a majority is used, so that no "
    "acknowledged write is missing. If you give one endpoint, that member is saved even if the "
    "cluster has no majority.\n"
    "\n"
    "The snapshot is written to FILE.part, and renamed to FILE when it is complete and on disk. "
    "If FILE is a symbolic link, its target is replaced. A FIFO or a device is written to "
    "directly. If FILE is -, the snapshot goes to standard output, and the summary goes to "
    "stderr.";

constexpr VerbRow kClusterRows[] = {
    {{.name = "endpoint status",
      .summary = "show version, size, leader and errors of each endpoint",
      .example = "  conclave endpoint status -w table",
      .flags = kEndpointFlags},
     run_endpoint_status},
    {{.name = "endpoint health",
      .summary = "check that each endpoint answers a read",
      .details = kHealthDetails,
      .example = "  conclave endpoint health --cluster",
      .flags = kEndpointFlags},
     run_endpoint_health},
    {{.name = "endpoint hashkv",
      .summary = "check that all endpoints hold the same data",
      .details = kHashDetails,
      .example = "  conclave endpoint hashkv --cluster",
      .flags = kHashFlags},
     run_endpoint_hashkv},
    {{.name = "defrag",
      .summary = "shrink the store's file at each endpoint",
      .example = "  conclave defrag --cluster --command-timeout 60s",
      .flags = kEndpointFlags},
     run_defrag},
    {{.name = "member list",
      .summary = "list the members of the cluster",
      .example = "  conclave member list -w table\n"
                 "  conclave member list --consistency s --endpoints 10.0.0.3:2379",
      .flags = kMemberListFlags},
     run_member_list},
    {{.name = "member add",
      .operands = "NAME --peer-urls URLS",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::name},
      .summary = "announce a new member",
      .details = kMemberAddDetails,
      .example = "  conclave member add m4 --peer-urls http://10.0.0.4:2380 --learner",
      .flags = kMemberAddFlags},
     run_member_add},
    {{.name = "member remove",
      .operands = "ID",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
      .summary = "remove a member",
      .details = kMemberRemoveDetails,
      .example = "  conclave member remove 8211f1d0f64f3269"},
     run_member_remove},
    {{.name = "member update",
      .operands = "ID --peer-urls URLS",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
      .summary = "change the peer URLs of a member",
      .example = "  conclave member update 8211f1d0f64f3269 --peer-urls http://10.0.0.5:2380",
      .flags = kPeerUrlFlags},
     run_member_update},
    {{.name = "member promote",
      .operands = "ID",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
      .summary = "give a learner its vote",
      .details = "This fails until the learner has nearly caught up with the Raft leader.",
      .example = "  conclave member promote 8211f1d0f64f3269"},
     run_member_promote},
    {{.name = "move-leader",
      .operands = "ID",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
      .summary = "make another member the Raft leader",
      .details = kMoveLeaderDetails,
      .example = "  conclave move-leader --cluster 8211f1d0f64f3269",
      .flags = kEndpointFlags},
     run_move_leader},
    {{.name = "snapshot save",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::path},
      .summary = "save the store to a file",
      .details = kSnapshotDetails,
      .example = "  conclave snapshot save backup-$(date +%F).db\n"
                 "  conclave snapshot save - | gzip > backup-$(date +%s).db.gz"},
     run_snapshot_save},
    {{.name = "snapshot status",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::path},
      .summary = "check a saved snapshot, and summarize it",
      .details = kSnapshotStatusDetails,
      .example = "  conclave snapshot status backup.db",
      .flags = kSnapshotStatusFlags},
     run_snapshot_status},
    {{.name = "snapshot restore",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::path},
      .summary = "make a member of a new cluster from a saved snapshot",
      .details = kRestoreDetails,
      .example = "  conclave snapshot restore backup.db --name a --data-dir /srv/conclave \\\n"
                 "    --initial-advertise-peer-urls http://10.0.0.1:2380 \\\n"
                 "    --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380",
      .flags = kRestoreFlags},
     run_snapshot_restore},
    {{.name = "snapshot export",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::path},
      .summary = "convert a saved snapshot to etcd's format",
      .details = kSnapshotExportDetails,
      .example = "  conclave snapshot export backup.db --to-etcd etcd.db",
      .flags = kSnapshotExportFlags},
     run_snapshot_export},
    {{.name = "alarm list",
      .summary = "list the alarms that keep the store from taking writes",
      .details = kAlarmDetails,
      .example = "  conclave alarm list"},
     run_alarm_list},
    {{.name = "alarm disarm",
      .summary = "clear all alarms",
      .details = kAlarmDetails,
      .example = "  conclave compaction 1000 --physical && conclave defrag --cluster && conclave "
                 "alarm disarm"},
     run_alarm_disarm},
};

constexpr VerbRow kProgramRows[] = {
    {{.name = "version",
      .summary = "print the version of this program",
      .example = "  conclave version"},
     run_version},
};

}  // namespace

std::span<const VerbRow> cluster_verbs() {
  return kClusterRows;
}

std::span<const VerbRow> program_verbs() {
  return kProgramRows;
}

}  // namespace conclave::cli
