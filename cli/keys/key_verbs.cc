#include <algorithm>
#include <string_view>

#include "conclave/cli/args/requests.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_put(const Invocation& invocation);
int run_get(const Invocation& invocation);
int run_del(const Invocation& invocation);
int run_txn(const Invocation& invocation);
int run_watch(const Invocation& invocation);
int run_lease_grant(const Invocation& invocation);
int run_lease_revoke(const Invocation& invocation);
int run_lease_timetolive(const Invocation& invocation);
int run_lease_list(const Invocation& invocation);
int run_lease_keep_alive(const Invocation& invocation);
int run_compaction(const Invocation& invocation);

namespace {

constexpr Flag kTxnFlags[] = {
    {.name = "interactive", .letter = 'i', .help = "print what to enter next"}};
constexpr Flag kCompactionFlags[] = {
    {.name = "physical", .help = "return only when the space is free again"}};
constexpr Flag kWatchFlags[] = {
    {.name = "prefix", .help = "all keys that begin with KEY", .excludes = "RANGE_END"},
    {.name = "rev", .kind = FlagKind::number, .fallback = "0", .help = "from this revision on"},
    {.name = "prev-kv", .help = "also print the former value"},
    {.name = "progress-notify", .help = "let the store report its revision while nothing changes"},
};
constexpr Flag kTimeToLiveFlags[] = {{.name = "keys", .help = "also list its keys"}};
constexpr Flag kKeepAliveFlags[] = {{.name = "once", .help = "renew once and exit"}};

constexpr std::string_view kTxnDetails =
    "Reads three blocks from standard input: the conditions, the operations to run if all "
    "conditions are true, and the operations to run otherwise. End each block with an empty "
    "line, even if the block is empty. Input that ends before the third empty line is refused.\n"
    "  conditions:  value|version|create|mod|lease(\"KEY\") =|!=|<|> \"VALUE\"\n"
    "  operations:  put, get and del, as on the command line";

constexpr VerbRow kKeyRows[] = {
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
      .summary = "print changes as they happen, even across outages",
      .details =
          "If you give a COMMAND, it runs once for every change. It gets ETCD_WATCH_EVENT_TYPE, "
          "ETCD_WATCH_KEY, ETCD_WATCH_VALUE and ETCD_WATCH_REVISION in its environment.\n"
          "\n"
          "COMMAND's exit status is ignored. If COMMAND cannot be started, the watch exits with "
          "status 1. If COMMAND is still running when the watch ends, COMMAND is terminated.",
      .example = "  conclave watch --prefix config/ --rev 1\n"
                 "  conclave watch config/limit -- ./reload.sh",
      .flags = kWatchFlags},
     run_watch},
    {{.name = "lease grant",
      .operands = "TTL",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::seconds},
      .summary = "grant a lease of TTL seconds",
      .example = "  conclave lease grant 60\n"
                 "  conclave lease grant 60 -w json | jq -r .ID_hex"},
     run_lease_grant},
    {{.name = "lease revoke",
      .operands = "LEASE",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
      .summary = "revoke a lease and delete its keys",
      .example = "  conclave lease revoke 6b93a1f9141d7112"},
     run_lease_revoke},
    {{.name = "lease timetolive",
      .operands = "LEASE",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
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
      .operand_inputs = {InputKind::word},
      .summary = "renew a lease until interrupted",
      .example = "  conclave lease keep-alive 6b93a1f9141d7112",
      .flags = kKeepAliveFlags},
     run_lease_keep_alive},
    {{.name = "compaction",
      .operands = "REVISION",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::word},
      .summary = "delete the history before a revision",
      .example = "  conclave compaction 1000",
      .flags = kCompactionFlags},
     run_compaction},
};

}  // namespace

// Their flags stand beside the requests, since the lines of a transaction have them, too.
std::span<const VerbRow> put_get_del_verbs() {
  const auto named = [](std::string_view name) {
    return *std::ranges::find(kv_verbs(), name, &Verb::name);
  };
  static const VerbRow rows[] = {
      {named("put"), run_put}, {named("get"), run_get}, {named("del"), run_del}};
  return rows;
}

std::span<const VerbRow> key_verbs() {
  return kKeyRows;
}

}  // namespace conclave::cli
