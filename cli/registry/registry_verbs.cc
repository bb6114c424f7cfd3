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
     .help = "the instance's name, which should survive restarts (default: ADDRESS)",
     .input = InputKind::key_part},
    {.name = "weight",
     .kind = FlagKind::number,
     .fallback = "100",
     .help = "the instance's share of the requests, from 0 to 256"},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "the instance's zone, such as its rack",
     .input = InputKind::key_part},
    {.name = "version", .kind = FlagKind::text, .help = "the version of the instance's software"},
    {.name = "meta",
     .kind = FlagKind::text,
     .help = "metadata that clients can read: NAME=VALUE,NAME=VALUE",
     .is_list = true,
     .input = InputKind::named_value},
    {.name = "tag",
     .kind = FlagKind::text,
     .help = "a label by which clients can select the instance; may be repeated",
     .is_list = true,
     .items_have_commas = true,
     .input = InputKind::name},
    {.name = "drain",
     .kind = FlagKind::duration,
     .fallback = "3s",
     .help = "how long the instance may finish its requests before COMMAND gets the signal"},
    {.name = "ttl",
     .kind = FlagKind::duration,
     .fallback = "10",
     .help = "if conclave dies, the instance is removed after this time; at most 8760h"},
    {.name = "go-naming",
     .kind = FlagKind::text,
     .help =
         "also register the instance for grpc-go's etcd resolver, under the key TEXT/SERVICE/ID",
     .input = InputKind::key_part},
    {.name = "skydns",
     .kind = FlagKind::text,
     .help = "also register the instance for CoreDNS's etcd plugin, in this domain, such as "
             "example.internal",
     .input = InputKind::word},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};
constexpr auto kRegisterAndCheckFlags = with_check_flags(kRegisterFlags);

constexpr std::string_view kRegisterDetails =
    "Runs COMMAND, and lists it as an instance of SERVICE. ADDRESS is the HOST:PORT at which "
    "clients reach it. With --check, the instance gets requests only while the check passes. "
    "To register a process that something else has started, leave COMMAND out. The instance "
    "then stays listed until conclave gets a signal.\n"
    "\n"
    "On SIGTERM or SIGINT, the instance drains: it gets no new requests, and COMMAND has the "
    "time of --drain to finish those that it has. Then conclave passes the signal on to "
    "COMMAND. A second signal is passed on at once. SIGHUP, SIGUSR1 and SIGUSR2 are passed on "
    "without a drain.\n"
    "\n"
    "When COMMAND exits, the instance is removed, and conclave exits with the same status or "
    "signal. COMMAND keeps running while the cluster is unreachable.\n"
    "\n"
    "--drain should be longer than the time for which clients cache an answer. That is 2 s "
    "for `conclave dns`, and 30 s for CoreDNS (--skydns).\n"
    "\n"
    "COMMAND finds CONCLAVE_SERVICE, CONCLAVE_INSTANCE_ID and CONCLAVE_INSTANCE_ADDRESS in "
    "its environment.";

constexpr Flag kWatchFlag{.name = "watch",
                          .help = "keep running, and print the list again after each change"};
constexpr Flag kServicesFlags[] = {kWatchFlag, kCopyFlag, kKeepMissingFlag};
constexpr Flag kDiscoverFlags[] = {kSelectTagFlag,     kSelectMetaFlag, kSelectZoneFlag,
                                   kSelectVersionFlag, kWatchFlag,      kCopyFlag,
                                   kKeepMissingFlag};

constexpr std::string_view kDiscoverDetails =
    "Prints the instances of SERVICE: id, address, status, weight, zone and version. -w addr\n"
    "prints only the addresses of the instances that get requests. -w json also has the metadata\n"
    "and the tags. The exit status is 1 if SERVICE has no matching instance.\n"
    "\n"
    "With --watch, prints the instances again after each change, either as one line of JSON or\n"
    "followed by an empty line. While the cluster is unreachable, the last list stays valid, and\n"
    "stderr says from time to time how old it is. JSON output then has \"live\":false.\n"
    "\n"
    "If at least half of the instances, and at least three, vanish without draining, the cause\n"
    "may be a fault of the cluster. The bridges then keep sending them requests for a minute.\n"
    "discover shows such instances as missing.";

constexpr Flag kOverrideFlags[] = {
    {.name = "host",
     .kind = FlagKind::text,
     .help = "select all instances whose address has this host, instead of SERVICE and ID"},
    {.name = "status",
     .kind = FlagKind::text,
     .help = "starting, up, draining or down",
     .input = InputKind::word},
    {.name = "weight",
     .kind = FlagKind::number,
     .help = "the instance's share of the requests, from 0 to 256"},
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
      .summary = "take an instance out of service, or change its weight",
      .details =
          "An override replaces the status or weight that the instance reports. It stays until "
          "--clear, even if the instance restarts. Flags that are not given change nothing.\n"
          "\n"
          "--host drains the instances that a machine has now, in all services, and prints them. "
          "With --status or --weight, it sets those values instead. It does not affect a leader "
          "that conclave elect --register has listed; hand the leadership over instead. --host "
          "with "
          "--clear gives each instance its previous override back, even while the machine is off. "
          "The exit status is 1 if --host finds nothing.",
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
