#include <string_view>

#include "conclave/cli/verbs/check_flags.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_register(const Invocation& invocation);
int run_discover(const Invocation& invocation);
int run_override(const Invocation& invocation);

namespace {

constexpr Flag kRegisterFlags[] = {
    {.name = "id",
     .kind = FlagKind::text,
     .help = "its name within SERVICE; keep it when it restarts (without it: ADDRESS)",
     .input = InputKind::key_part},
    {.name = "weight",
     .kind = FlagKind::number,
     .fallback = "100",
     .help = "its share of the requests, 0 to 256"},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "where it runs, such as its rack",
     .input = InputKind::key_part},
    {.name = "version", .kind = FlagKind::text, .help = "the version of its software"},
    {.name = "meta",
     .kind = FlagKind::text,
     .help = "more data for its clients: NAME=VALUE,NAME=VALUE",
     .is_list = true},
    {.name = "tag",
     .kind = FlagKind::text,
     .help = "a text by which clients select it, or a gateway's route; may be repeated",
     .is_list = true,
     .items_have_commas = true,
     .input = InputKind::name},
    {.name = "drain",
     .kind = FlagKind::duration,
     .fallback = "3s",
     .help = "time to finish its requests before COMMAND is ended"},
    {.name = "ttl",
     .kind = FlagKind::duration,
     .fallback = "10",
     .help = "time after which it is removed if conclave dies; at most 8760h"},
    {.name = "go-naming",
     .kind = FlagKind::text,
     .help = "also write it for grpc-go, as TEXT/SERVICE/ID",
     .input = InputKind::key_part},
    {.name = "skydns",
     .kind = FlagKind::text,
     .help = "also write it for CoreDNS, as SERVICE.TEXT: example.internal",
     .input = InputKind::word},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};
constexpr auto kRegisterAndCheckFlags = with_check_flags(kRegisterFlags);

constexpr std::string_view kRegisterDetails =
    "Runs COMMAND and announces that it serves SERVICE at ADDRESS, the HOST:PORT at which\n"
    "clients reach it. With --check it gets requests once the check succeeds, and none while it\n"
    "fails. Without COMMAND, announces a process that runs elsewhere, until a signal ends\n"
    "conclave.\n"
    "\n"
    "On SIGTERM or SIGINT the instance drains: it gets no new requests, and COMMAND has the\n"
    "time of --drain to finish those that it has. Then the signal is passed on to COMMAND. A\n"
    "second signal is passed on at once. When COMMAND ends, the instance is removed, and\n"
    "conclave ends with the same exit status or signal. While the store is unreachable, COMMAND\n"
    "keeps running. SIGHUP, SIGUSR1 and SIGUSR2 are passed on without draining.\n"
    "\n"
    "--drain should be longer than the time for which clients use an old answer: 2 s for\n"
    "`conclave dns`, 30 s for CoreDNS (--skydns).\n"
    "\n"
    "COMMAND finds CONCLAVE_SERVICE, CONCLAVE_INSTANCE_ID and CONCLAVE_INSTANCE_ADDRESS in its\n"
    "environment.";

constexpr Flag kWatchFlag{.name = "watch",
                          .help = "keep running, and print them again on each change"};
constexpr Flag kServicesFlags[] = {kWatchFlag, kCopyFlag};
constexpr Flag kDiscoverFlags[] = {kSelectTagFlag,     kSelectMetaFlag, kSelectZoneFlag,
                                   kSelectVersionFlag, kWatchFlag,      kCopyFlag};

constexpr std::string_view kDiscoverDetails =
    "Prints the instances of SERVICE: id, address, status, weight, zone, version. With\n"
    "--write-out addr, only the addresses of those that get requests; json also has the\n"
    "metadata and tags. Exit status 1: SERVICE has no such instances.\n"
    "\n"
    "With --watch, prints them again whenever they change: as one line of JSON, or with an\n"
    "empty line after them. While the store is unreachable, the last answer stays valid, and a\n"
    "line on stderr says from time to time how old it is; with JSON there is also a line with\n"
    "\"live\":false. If at least half of the instances, and at least three, disappear without\n"
    "draining first, they are shown as missing until they are back, for a minute at most: the\n"
    "cause may be a fault of the store.";

constexpr Flag kOverrideFlags[] = {
    {.name = "host",
     .kind = FlagKind::text,
     .help = "instead of SERVICE ID: all instances whose address has this host"},
    {.name = "status",
     .kind = FlagKind::text,
     .help = "starting, up, draining or down",
     .input = InputKind::word},
    {.name = "weight", .kind = FlagKind::number, .help = "its share of the requests, 0 to 256"},
    {.name = "reason", .kind = FlagKind::text, .help = "reason that conclave discover shows"},
    {.name = "clear",
     .help = "remove the override: the instance's own status and weight apply again"},
};

constexpr VerbRow kRegistryRows[] = {
    {{.name = "register",
      .operands = "SERVICE ADDRESS",
      .operands_min = 2,
      .operands_max = 2,
      .operand_inputs = {InputKind::key_part, InputKind::word},
      .takes_command = true,
      .summary = "run a process of a service, and announce it to the service's clients",
      .details = kRegisterDetails,
      .example = "  conclave register web 10.0.0.7:8080 --check http://10.0.0.7:8080/health \\\n"
                 "    -- ./serve --port 8080\n"
                 "  conclave register db 10.0.0.9:5432 --check pg_isready",
      .flags = kRegisterAndCheckFlags},
     run_register},
    {{.name = "discover",
      .operands = "SERVICE",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::key_part},
      .summary = "print the instances of a service",
      .details = kDiscoverDetails,
      .example = "  conclave discover web\n"
                 "  conclave discover web -w addr --tag canary --zone rack-1\n"
                 "  conclave discover web --watch -w json --copy /var/lib/conclave-web",
      .flags = kDiscoverFlags},
     run_discover},
    {{.name = "services",
      .summary = "list the services",
      .example = "  conclave services\n"
                 "  conclave services --watch -w json",
      .flags = kServicesFlags},
     run_discover},
    {{.name = "override",
      .operands = "[SERVICE] [ID]",
      .operands_min = 0,
      .operands_max = 2,
      .operand_inputs = {InputKind::key_part, InputKind::key_part},
      .summary = "take an instance out of a service, or change its weight, from outside",
      .details =
          "Stays until --clear, even if the instance restarts. Flags that are not given change "
          "nothing.\n"
          "\n"
          "--host drains the instances that a machine has now, in all services, unless --status "
          "or\n"
          "--weight says otherwise, and prints them. --host with --clear gives each the override\n"
          "that it had before, also while the machine is off. Exit status 1: there is none.",
      .example = "  conclave override web web-3 --status down --reason hangs\n"
                 "  conclave override web web-4 --weight 10\n"
                 "  conclave override web web-3 --clear\n"
                 "  conclave override --host 10.0.0.7 --reason reboot",
      .flags = kOverrideFlags},
     run_override},
};

}  // namespace

std::span<const VerbRow> registry_verbs() {
  return kRegistryRows;
}

}  // namespace conclave::cli
