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
     .help = "as of this revision (without it: the newest that all of them have)"}};
constexpr Flag kPeerUrlFlags[] = {
    {.name = "peer-urls",
     .kind = FlagKind::text,
     .help = "addresses at which the other members reach it, separated by commas",
     .is_list = true,
     .input = InputKind::addresses}};
constexpr Flag kMemberAddFlags[] = {
    {.name = "peer-urls",
     .kind = FlagKind::text,
     .help = "addresses at which the other members reach it, separated by commas",
     .is_list = true,
     .input = InputKind::addresses},
    {.name = "learner", .help = "it has no vote until conclave member promote"}};
constexpr Flag kMemberListFlags[] = {
    {.name = "consistency",
     .kind = FlagKind::text,
     .fallback = "l",
     .help = "l: needs a quorum; s: as the asked member knows them, even without a quorum",
     .input = InputKind::word}};

constexpr std::string_view kAlarmDetails =
    "NOSPACE: the store is as large as its quota. It takes reads, deletes and compactions, but no\n"
    "puts and no new leases. conclaved clears this alarm once a tenth of the quota is free; etcd\n"
    "does not. CORRUPT: a member found its data damaged. The store takes no writes.";

constexpr std::string_view kHashDetails =
    "Asks every endpoint for its hash at the same revision: --rev or, without it, the newest that\n"
    "all of them have. Members with the same data have the same hash. If two differ, a line on\n"
    "stderr names them, and the exit status is 1.";
constexpr std::string_view kHealthDetails =
    "A member is healthy if it answers a linearizable read, which needs a quorum of the cluster,\n"
    "and no alarm is raised. If any endpoint is not healthy, the exit status is not 0.";
constexpr std::string_view kMemberAddDetails =
    "Announces a member before it is started. From then on it counts for the quorum, unless it is\n"
    "a learner. NAME is the --name that it will be started with. Prints the settings to start it\n"
    "with: as etcd's variables on standard output, and as conclaved's flags on stderr.";
constexpr std::string_view kMemberRemoveDetails =
    "ID is one of those that conclave member list prints. A removed member cannot come back: to\n"
    "use its machine again, delete the data directory and add a new member.";
constexpr std::string_view kMoveLeaderDetails =
    "Asks the leader, which must be among the endpoints, to hand over the leadership to the\n"
    "member ID. That takes some milliseconds, in which writes wait or are refused.";
constexpr std::string_view kRestoreDetails =
    "Takes the files that snapshot status does. Run it once for each member of the new cluster,\n"
    "with the same file and with the flags that conclaved is then started with. Members of the\n"
    "old cluster cannot join the new one. Keys, leases, users and roles are those of the file.\n"
    "\n"
    "Revisions, and with them the fences of locks, begin far above those of the old cluster,\n"
    "and all older ones are compacted: so a resource that refuses lower fences accepts the next\n"
    "holder, and watchers learn that they have missed events. --keep-revisions keeps revisions\n"
    "and history; use it only if the old cluster took no write after the snapshot, or if none\n"
    "of its clients will use the new one.";
constexpr std::string_view kSnapshotStatusDetails =
    "FILE is a snapshot of conclaved or of etcd 3.4 to 3.7, or member/snap/db of a stopped etcd.\n"
    "FILE - is standard input; a file of etcd's is then copied to $TMPDIR.\n"
    "-w json and -w fields have the fields of etcdutl 3.7.";
constexpr std::string_view kSnapshotExportDetails =
    "etcdutl restores OUT for etcd 3.4 to 3.7, with the same revisions, hashkv, users and roles.\n"
    "Leases begin their TTL anew. OUT is written completely or not at all, and must not exist.\n"
    "FILE - is standard input, which is copied to $TMPDIR; OUT - is standard output. The summary\n"
    "is that of FILE.";
constexpr Flag kSkipHashFlag{
    "skip-hash-check", 0, FlagKind::boolean, "",
    "ignore the SHA-256 at the end of FILE; a db has none, and needs no flag"};
constexpr Flag kFileLockFlag{"timeout", 0, FlagKind::duration, "2s",
                             "how long to wait for an etcd that has FILE open"};
constexpr Flag kSnapshotStatusFlags[] = {kSkipHashFlag, kFileLockFlag};
constexpr Flag kSnapshotExportFlags[] = {{.name = "to-etcd",
                                          .kind = FlagKind::text,
                                          .help = "OUT, the file to write",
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
     .help = "data directory to create (without it: NAME.conclave)",
     .input = InputKind::path},
    {"initial-cluster", 0, FlagKind::text, "",
     "NAME=URL,... of all members (without it: only this one)"},
    {"initial-cluster-token", 0, FlagKind::text, "conclave-cluster",
     "choose another one for each cluster: the cluster's id is made from it"},
    {.name = "initial-advertise-peer-urls",
     .kind = FlagKind::text,
     .fallback = "http://localhost:2380",
     .help = "peer URLs of this member",
     .input = InputKind::addresses},
    {"bump-revision", 0, FlagKind::number, "1000000000000",
     "how far above the saved revision the new cluster begins; the same for all members"},
    {"mark-compacted", 0, FlagKind::boolean, "",
     "accepted from scripts for etcdutl; earlier revisions are always compacted"},
    {"keep-revisions", 0, FlagKind::boolean, "", "as --bump-revision 0"},
    {.name = "wal-dir",
     .kind = FlagKind::text,
     .help = "directory for the log (without it: the data directory)",
     .input = InputKind::path},
    {"initial-memory-map-size", 0, FlagKind::number, "",
     "accepted from scripts for etcdutl; the map grows by itself"},
    kSkipHashFlag,
    kFileLockFlag,
};

constexpr std::string_view kSnapshotDetails =
    "Saves the state of one member, in its server's own format. A single endpoint is saved even\n"
    "if it has no quorum; of several, the first that has one, so that no acknowledged write is\n"
    "missing. FILE appears once it is complete and on disk; until then it is FILE.part. If FILE\n"
    "is a link, the file that it leads to is replaced. A FIFO or a device is written to directly.\n"
    "FILE - is standard output; the summary then goes to stderr.";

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
      .details = "Refused until the learner has nearly caught up with the leader.",
      .example = "  conclave member promote 8211f1d0f64f3269"},
     run_member_promote},
    {{.name = "move-leader",
      .operands = "ID",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
      .summary = "hand the leadership to a member",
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
      .summary = "write a saved snapshot as one of etcd's",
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
