#include "conclave/cli/verbs/verb_table.h"

#include <string_view>
#include <utility>
#include <vector>

#include "conclave/cli/args/requests.h"

namespace conclave::cli {
namespace {

constexpr Flag kTxnFlags[] = {
    {.name = "interactive", .letter = 'i', .help = "print what to enter next"}};
constexpr Flag kCompactionFlags[] = {
    {.name = "physical", .help = "return only when the space is free again"}};
constexpr Flag kWatchFlags[] = {
    {.name = "prefix", .help = "all keys that begin with KEY"},
    {.name = "rev", .kind = FlagKind::number, .fallback = "0", .help = "from this revision on"},
    {.name = "prev-kv", .help = "also print the former value"},
    {.name = "progress-notify", .help = "let the store report its revision while nothing changes"},
};
constexpr Flag kTimeToLiveFlags[] = {{.name = "keys", .help = "also list its keys"}};
constexpr Flag kKeepAliveFlags[] = {{.name = "once", .help = "renew once and exit"}};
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
     .is_list = true}};
constexpr Flag kMemberAddFlags[] = {
    {.name = "peer-urls",
     .kind = FlagKind::text,
     .help = "addresses at which the other members reach it, separated by commas",
     .is_list = true},
    {.name = "learner", .help = "it has no vote until conclave member promote"}};
constexpr Flag kMemberListFlags[] = {
    {.name = "consistency",
     .kind = FlagKind::text,
     .fallback = "l",
     .help = "l: needs a quorum; s: as the asked member knows them, even without a quorum"}};

constexpr std::string_view kTxnDetails =
    "Reads three blocks from standard input, each followed by an empty line: compares, the\n"
    "operations to carry out if all compares hold, and those to carry out if not. A block may\n"
    "be empty. Input that ends before the third empty line is refused.\n"
    "  compares:    value|version|create|mod|lease(\"KEY\") =|!=|<|> \"VALUE\"\n"
    "  operations:  put, get and del, as on the command line";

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
    "Takes files that a conclaved has saved, not those of etcd. Run it once for each member of\n"
    "the new cluster, with the same file and with the flags that conclaved is then started\n"
    "with. Members of the old cluster cannot join the new one. Keys and leases are those of the\n"
    "snapshot.\n"
    "\n"
    "Revisions, and with them the fences of locks, begin far above those of the old cluster,\n"
    "and all older ones are compacted: so a resource that refuses lower fences accepts the next\n"
    "holder, and watchers learn that they have missed events. --keep-revisions keeps revisions\n"
    "and history; use it only if no client of the old cluster will use the new one.";
constexpr Flag kRestoreFlags[] = {
    {"name", 0, FlagKind::text, "default", "name of the member"},
    {"data-dir", 0, FlagKind::text, "", "data directory to create (without it: NAME.conclave)"},
    {"initial-cluster", 0, FlagKind::text, "",
     "NAME=URL,... of all members (without it: only this one)"},
    {"initial-cluster-token", 0, FlagKind::text, "conclave-cluster",
     "choose another one for each cluster: the cluster's id is made from it"},
    {"initial-advertise-peer-urls", 0, FlagKind::text, "http://localhost:2380",
     "peer URLs of this member"},
    {"bump-revision", 0, FlagKind::number, "1000000000000",
     "how far above the saved revision the new cluster begins; the same for all members"},
    {"mark-compacted", 0, FlagKind::boolean, "",
     "accepted from scripts for etcdutl; earlier revisions are always compacted"},
    {"keep-revisions", 0, FlagKind::boolean, "", "as --bump-revision 0"},
};

constexpr std::string_view kSnapshotDetails =
    "Saves the state of one member, in its server's own format. A single endpoint is saved even\n"
    "if it has no quorum; of several, the first that has one, so that no acknowledged write is\n"
    "missing. FILE appears once it is complete and on disk; until then it is FILE.part. If FILE\n"
    "is a link, the file that it leads to is replaced. A FIFO or a device is written to directly.\n"
    "FILE - is standard output; the summary then goes to stderr.";

constexpr VerbRow kRows[] = {
    {{.name = "txn",
      .summary = "carry out several operations at once, under conditions",
      .details = kTxnDetails,
      .example =
          "  printf 'version(\"job\") = \"0\"\\n\\nput job mine\\n\\nget job\\n\\n' | conclave txn",
      .flags = kTxnFlags},
     run_txn},
    {{.name = "watch",
      .operands = "KEY [RANGE_END]",
      .operands_min = 1,
      .operands_max = 2,
      .takes_command = true,
      .summary = "print changes as they happen; resumes by itself",
      .details =
          "With COMMAND after --, runs it for every event, with ETCD_WATCH_EVENT_TYPE,\n"
          "ETCD_WATCH_KEY, ETCD_WATCH_VALUE and ETCD_WATCH_REVISION in its environment.\n"
          "COMMAND's exit status is ignored; if it cannot be run, the watch ends with 1. If\n"
          "it still runs when the watch ends, it is ended, too.",
      .example = "  conclave watch --prefix config/ --rev 1\n"
                 "  conclave watch config/limit -- ./reload.sh",
      .flags = kWatchFlags},
     run_watch},
    {{.name = "lease grant",
      .operands = "TTL",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "grant a lease of TTL seconds",
      .example = "  conclave lease grant 60\n"
                 "  conclave lease grant 60 -w json | jq -r .ID_hex"},
     run_lease_grant},
    {{.name = "lease revoke",
      .operands = "LEASE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "revoke a lease and delete its keys",
      .example = "  conclave lease revoke 6b93a1f9141d7112"},
     run_lease_revoke},
    {{.name = "lease timetolive",
      .operands = "LEASE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "show the remaining time of a lease",
      .example = "  conclave lease timetolive 6b93a1f9141d7112 --keys",
      .flags = kTimeToLiveFlags},
     run_lease_timetolive},
    {{.name = "lease list", .summary = "list all leases", .example = "  conclave lease list"},
     run_lease_list},
    {{.name = "lease keep-alive",
      .operands = "LEASE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "renew a lease until interrupted",
      .example = "  conclave lease keep-alive 6b93a1f9141d7112",
      .flags = kKeepAliveFlags},
     run_lease_keep_alive},
    {{.name = "compaction",
      .operands = "REVISION",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "delete the history before a revision",
      .example = "  conclave compaction 1000",
      .flags = kCompactionFlags},
     run_compaction},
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
      .summary = "announce a new member",
      .details = kMemberAddDetails,
      .example = "  conclave member add m4 --peer-urls http://10.0.0.4:2380 --learner",
      .flags = kMemberAddFlags},
     run_member_add},
    {{.name = "member remove",
      .operands = "ID",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "remove a member",
      .details = kMemberRemoveDetails,
      .example = "  conclave member remove 8211f1d0f64f3269"},
     run_member_remove},
    {{.name = "member update",
      .operands = "ID --peer-urls URLS",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "change the peer URLs of a member",
      .example = "  conclave member update 8211f1d0f64f3269 --peer-urls http://10.0.0.5:2380",
      .flags = kPeerUrlFlags},
     run_member_update},
    {{.name = "member promote",
      .operands = "ID",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "give a learner its vote",
      .details = "Refused until the learner has nearly caught up with the leader.",
      .example = "  conclave member promote 8211f1d0f64f3269"},
     run_member_promote},
    {{.name = "move-leader",
      .operands = "ID",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "hand the leadership to a member",
      .details = kMoveLeaderDetails,
      .example = "  conclave move-leader --cluster 8211f1d0f64f3269",
      .flags = kEndpointFlags},
     run_move_leader},
    {{.name = "snapshot save",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "save the store to a file",
      .details = kSnapshotDetails,
      .example = "  conclave snapshot save backup-$(date +%F).db\n"
                 "  conclave snapshot save - | gzip > backup.db.gz"},
     run_snapshot_save},
    {{.name = "snapshot status",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "check a saved snapshot, and summarize it",
      .details = "FILE - is standard input.",
      .example = "  conclave snapshot status backup.db"},
     run_snapshot_status},
    {{.name = "snapshot restore",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "make a member of a new cluster from a saved snapshot",
      .details = kRestoreDetails,
      .example = "  conclave snapshot restore backup.db --name a --data-dir /var/lib/conclave \\\n"
                 "    --initial-advertise-peer-urls http://10.0.0.1:2380 \\\n"
                 "    --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380",
      .flags = kRestoreFlags},
     run_snapshot_restore},
    {{.name = "alarm list",
      .summary = "list the alarms that keep the store from taking writes",
      .details = kAlarmDetails,
      .example = "  conclave alarm list"},
     run_alarm_list},
    {{.name = "alarm disarm",
      .summary = "clear all alarms",
      .details = kAlarmDetails,
      .example = "  conclave compaction 1000 --physical && conclave alarm disarm"},
     run_alarm_disarm},
    {{.name = "version",
      .summary = "print the version of this program",
      .example = "  conclave version"},
     run_version},
};

}  // namespace

std::span<const Verb> all_verbs() {
  static const std::vector<Verb> verbs = [] {
    std::vector<Verb> all;
    for (const VerbRow& row : turn_verbs()) all.push_back(row.verb);
    for (const VerbRow& row : registry_verbs()) all.push_back(row.verb);
    all.insert(all.end(), kv_verbs().begin(), kv_verbs().end());
    for (const VerbRow& row : kRows) all.push_back(row.verb);
    for (const VerbRow& row : account_verbs()) all.push_back(row.verb);
    return all;
  }();
  return verbs;
}

int run_verb(const Invocation& invocation) {
  const std::string_view name = invocation.arguments.verb->name;
  if (name == "put") return run_put(invocation);
  if (name == "get") return run_get(invocation);
  if (name == "del") return run_del(invocation);
  for (const auto rows :
       {std::span<const VerbRow>(kRows), turn_verbs(), registry_verbs(), account_verbs()}) {
    for (const VerbRow& row : rows) {
      if (row.verb.name == name) return row.run(invocation);
    }
  }
  CONCLAVE_CHECK(false, "a parsed verb is one of the table");
  return 1;
}

}  // namespace conclave::cli
