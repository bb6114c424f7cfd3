#include <string_view>

#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

constexpr Flag kRegisterFlags[] = {
    {.name = "id",
     .kind = FlagKind::text,
     .help = "its name within SERVICE; keep it when it restarts (without it: ADDRESS)"},
    {.name = "check",
     .kind = FlagKind::text,
     .help = "health check: http://HOST:PORT/PATH, tcp://HOST:PORT, or a shell line"},
    {.name = "rise",
     .kind = FlagKind::number,
     .fallback = "1",
     .help = "successful checks in a row before it gets requests"},
    {.name = "fall",
     .kind = FlagKind::number,
     .fallback = "3",
     .help = "failed checks in a row before it gets none"},
    {.name = "check-interval",
     .kind = FlagKind::duration,
     .fallback = "1s",
     .help = "pause between checks"},
    {.name = "check-timeout",
     .kind = FlagKind::duration,
     .fallback = "2s",
     .help = "a check that takes longer has failed"},
    {.name = "weight",
     .kind = FlagKind::number,
     .fallback = "100",
     .help = "its share of the requests, 0 to 256"},
    {.name = "zone", .kind = FlagKind::text, .help = "where it runs, such as its rack"},
    {.name = "version", .kind = FlagKind::text, .help = "the version of its software"},
    {.name = "meta",
     .kind = FlagKind::text,
     .help = "more data for its clients: NAME=VALUE,NAME=VALUE",
     .is_list = true},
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
     .help = "also write it for grpc-go, as TEXT/SERVICE/ID"},
    {.name = "skydns",
     .kind = FlagKind::text,
     .help = "also write it for CoreDNS, as SERVICE.TEXT: example.internal"},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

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
constexpr Flag kCopyFlag{
    .name = "copy",
    .kind = FlagKind::text,
    .help = "file that keeps the last answer, for a start while the store is unreachable"};
constexpr Flag kDiscoverFlags[] = {kWatchFlag, kCopyFlag};

constexpr std::string_view kDiscoverDetails =
    "Prints the instances of SERVICE: id, address, status, weight, zone, version. With\n"
    "--write-out addr, only the addresses of those that get requests; json also has the\n"
    "metadata. Exit status 1: SERVICE has no instances.\n"
    "\n"
    "With --watch, prints them again whenever they change: as one line of JSON, or with an\n"
    "empty line after them. While the store is unreachable, the last answer stays valid, and a\n"
    "line on stderr says from time to time how old it is; with JSON there is also a line with\n"
    "\"live\":false. If at least half of the instances, and at least three, disappear without\n"
    "draining first, they are shown as missing until they are back, for a minute at most: the\n"
    "cause may be a fault of the store.";

constexpr Flag kOverrideFlags[] = {
    {.name = "status", .kind = FlagKind::text, .help = "starting, up, draining or down"},
    {.name = "weight", .kind = FlagKind::number, .help = "its share of the requests, 0 to 256"},
    {.name = "reason", .kind = FlagKind::text, .help = "reason that conclave discover shows"},
    {.name = "clear",
     .help = "remove the override: the instance's own status and weight apply again"},
};

constexpr Flag kRenderFlags[] = {
    {.name = "service",
     .kind = FlagKind::text,
     .help = "services to write, separated by commas (without it: all)",
     .is_list = true},
    {.name = "prefix",
     .kind = FlagKind::text,
     .help = "write the keys that begin with this, instead of services"},
    {.name = "min",
     .kind = FlagKind::number,
     .fallback = "0",
     .help = "least number of instances that a service keeps in FILE, or of keys"},
    {.name = "check",
     .kind = FlagKind::text,
     .help = "shell line that must accept the new file, $CONCLAVE_FILE"},
    {.name = "check-installed",
     .kind = FlagKind::text,
     .help = "shell line that must accept FILE once it is new, or the old one comes back"},
    {.name = "exec",
     .kind = FlagKind::text,
     .help = "shell line to run at the start and when the file has changed"},
    {.name = "exec-timeout",
     .kind = FlagKind::duration,
     .fallback = "1m",
     .help = "time after which a check or --exec is ended and has failed; 0: none"},
    {.name = "set",
     .kind = FlagKind::text,
     .help = "values for the template: NAME=VALUE,…",
     .is_list = true},
    {.name = "wait",
     .kind = FlagKind::duration,
     .fallback = "200ms",
     .help = "least time between two changes of FILE; collects what changes meanwhile"},
    kCopyFlag,
    {.name = "once", .help = "write FILE once, and exit"},
    {.name = "show", .help = "print TEMPLATE instead, as a start for your own"},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kRenderDetails =
    "Fills in TEMPLATE with the present services, writes the result to FILE, and keeps running:\n"
    "whenever instances come, go or change, it replaces FILE as a whole. SIGHUP reads TEMPLATE\n"
    "again. If TEMPLATE is wrong or a check fails, the old FILE stays, and stderr says why.\n"
    "\n"
    "TEMPLATE is a file, or a built-in template. nginx-upstreams, haproxy-backends and\n"
    "caddy-upstreams have only the services, for a configuration of yours that includes FILE;\n"
    "nginx, haproxy and caddy are whole configurations.\n"
    "\n"
    "A text in FILE that render did not write is first saved beside it, as .FILE.saved-1, -2, …;\n"
    ".FILE.conclave records what it wrote. FILE keeps its owner, mode and ACL. If it is a link,\n"
    "the file that it leads to is replaced; a mount point is overwritten in place.\n"
    "\n"
    "--min N applies to each service by itself: if it had at least N instances in FILE, and now\n"
    "fewer than N get requests, the former ones stay in FILE until it has N again or conclave\n"
    "render is restarted. After a start, FILE is first written when each --service has N\n"
    "instances or, without --service, all services together have them. With --prefix, FILE stays\n"
    "as it is while there are fewer than N keys.\n"
    "\n"
    "An instance whose address is a host name is left out of a new FILE while that name cannot\n"
    "be resolved, --min or not, since nginx would refuse all of FILE. A line on stderr names it.\n"
    "\n"
    "Templates are in the language of Mustache:\n"
    "  {{#services}} {{name}} {{#available}} {{address}} {{weight}} {{/available}} {{/services}}\n"
    "writes the instances that get requests; {{#instances}} has all. An instance has id,\n"
    "address, host, port, status, weight, zone, version and metadata.NAME. {{label}} is the\n"
    "name or id with its special characters replaced, such as \"/\" by \"..2f\"; {{small_label}}\n"
    "replaces capital letters, too. Only labels, addresses and numbers are sure to be one word.\n"
    "With --prefix there are {{#keys}} {{name}} {{value}} {{/keys}} and {{value.NAME}}.\n"
    "{{set.NAME}} is a value of --set. Any other name is an error. If a value.NAME that FILE has\n"
    "is gone, FILE stays. A section asks whether a name exists:\n"
    "  {{#value.port}}{{value.port}}{{/value.port}}{{^value.port}}80{{/value.port}}\n"
    "\n"
    "Checks, where MAIN is your own configuration:\n"
    "  nginx-upstreams    --check-installed 'nginx -t'\n"
    "  haproxy-backends   --check 'haproxy -c -f MAIN -f $CONCLAVE_FILE'\n"
    "  caddy-upstreams    --check-installed 'caddy validate --config MAIN'\n"
    "  nginx              --check 'nginx -t -c $CONCLAVE_FILE'\n"
    "  haproxy            --check 'haproxy -c -f $CONCLAVE_FILE'\n"
    "  caddy              --check 'caddy validate --adapter caddyfile --config $CONCLAVE_FILE'\n"
    "For --exec: nginx -s reload, systemctl reload haproxy, systemctl reload caddy";

constexpr Flag kDnsFlags[] = {
    {.name = "listen",
     .kind = FlagKind::text,
     .fallback = "127.0.0.1:5300",
     .help = "address for UDP and TCP"},
    {.name = "domain",
     .kind = FlagKind::text,
     .fallback = "conclave.internal",
     .help = "domain that contains the names of the services"},
    {.name = "ttl",
     .kind = FlagKind::duration,
     .fallback = "2s",
     .help = "time for which clients may use an answer; less than --drain of the instances"},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "prefer the instances of this zone, by their priority in SRV records"},
    {.name = "max-udp-size",
     .kind = FlagKind::number,
     .fallback = "8192",
     .help = "longest answer over UDP, in bytes; 1232 if your network drops fragments"},
    kCopyFlag,
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kDnsDetails =
    "A DNS server for programs that can find services only by DNS. Its answers contain only the\n"
    "instances that get requests:\n"
    "  web.conclave.internal         A and AAAA: their addresses; SRV: also ports and weights\n"
    "  _web._tcp.conclave.internal   the same; _udp has nothing\n"
    "  ID.web.conclave.internal      the same for one instance\n"
    "In names, each character that is no letter or digit becomes \"-\":\n"
    "10-0-0-7-8080.web.conclave.internal. An instance whose address is a host name appears only\n"
    "in SRV records. Let your resolver forward the queries for this domain; the server answers\n"
    "no others. While the store is unreachable, it keeps giving the last answers, and a line on\n"
    "stderr says how old they are.\n"
    "\n"
    "An answer over UDP is as long as the client allows (HAProxy: accepted_payload_size 8192).\n"
    "If not all instances fit, it is marked as truncated, and each client address always gets\n"
    "the same ones, those of --zone first. The weight in an SRV record is 256 times that of the\n"
    "instance, since HAProxy divides it by 256.\n"
    "\n"
    "If several services get the same name (my-app, my_app), only one is served: the one that is\n"
    "spelled so, or else the first in byte order.";

constexpr Flag kMirrorFlags[] = {
    {.name = "to",
     .kind = FlagKind::text,
     .help = "endpoints of another cluster, separated by commas, or a directory"},
    {.name = "dest-prefix",
     .kind = FlagKind::text,
     .help = "prefix of the copied keys, instead of PREFIX"},
    {.name = "dest-user", .kind = FlagKind::text, .help = "NAME:PASSWORD for the other cluster"},
    {.name = "dest-password-file",
     .kind = FlagKind::text,
     .help = "file whose first line is the password of --dest-user NAME"},
    {.name = "dest-cacert",
     .kind = FlagKind::text,
     .help = "PEM file: the authority that signed the other cluster's certificate"},
    {.name = "dest-cert",
     .kind = FlagKind::text,
     .help = "PEM file: the client's certificate for the other cluster"},
    {.name = "dest-key", .kind = FlagKind::text, .help = "PEM file: the key of --dest-cert"},
    {.name = "replace", .help = "make the copy equal to the source, whatever that destroys"},
    {.name = "once", .help = "copy what has changed, and exit"},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kMirrorDetails =
    "Copies the keys that begin with PREFIX (\"\": all), and then every change, deletions\n"
    "included. After a restart it continues where it was. It waits while a side is away or full,\n"
    "and copies again what the destination has lost.\n"
    "\n"
    "It deletes a key only if the source's unbroken history shows the deletion, and overwrites\n"
    "only what a mirror wrote. A line on stderr names each key that it leaves for these reasons;\n"
    "with --once the exit status is 1 if the copy lacks a value. It refuses to go on if the\n"
    "source was wiped or restored, and to start if the destination has only keys of others, or a\n"
    "copy of another prefix or cluster. --replace overrides all this: use it once, not in a\n"
    "service's command line. Files of others in a directory are refused even so.\n"
    "\n"
    "A transaction of up to 100 keys is also one transaction in the other cluster. Keys with a\n"
    "lease get one there with the same TTL, which the mirror renews (a minute at least, unless\n"
    "--once): they expire when no mirror runs. If two mirrors write to the same prefix, the one\n"
    "that was started first ends. A mirror that would close a circle is refused.\n"
    "\n"
    "If --to has a \"/\" or is an existing directory, each key becomes a file in it, and each\n"
    "\"/\" in a key begins a subfolder. A file is replaced as a whole. %state and %names record\n"
    "what the mirror has written. Keys whose names are too long for a file are in %long/.";

constexpr VerbRow kRegistryRows[] = {
    {{.name = "register",
      .operands = "SERVICE ADDRESS",
      .operands_min = 2,
      .operands_max = 2,
      .takes_command = true,
      .summary = "run a process of a service, and announce it to the service's clients",
      .details = kRegisterDetails,
      .example = "  conclave register web 10.0.0.7:8080 --check http://10.0.0.7:8080/health \\\n"
                 "    -- ./serve --port 8080\n"
                 "  conclave register db 10.0.0.9:5432 --check pg_isready",
      .flags = kRegisterFlags},
     run_register},
    {{.name = "discover",
      .operands = "SERVICE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "print the instances of a service",
      .details = kDiscoverDetails,
      .example = "  conclave discover web\n"
                 "  conclave discover web -w addr\n"
                 "  conclave discover web --watch -w json --copy /var/lib/gateway/web",
      .flags = kDiscoverFlags},
     run_discover},
    {{.name = "services",
      .summary = "list the services",
      .example = "  conclave services\n"
                 "  conclave services --watch -w json",
      .flags = kDiscoverFlags},
     run_services},
    {{.name = "override",
      .operands = "SERVICE ID",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "take an instance out of a service, or change its weight, from outside",
      .details =
          "Stays until --clear, even if the instance restarts. Flags that are not given change "
          "nothing.",
      .example = "  conclave override web web-3 --status down --reason hangs\n"
                 "  conclave override web web-4 --weight 10\n"
                 "  conclave override web web-3 --clear",
      .flags = kOverrideFlags},
     run_override},
    {{.name = "render",
      .operands = "TEMPLATE FILE",
      .operands_min = 1,
      .operands_max = 2,
      .summary = "keep a configuration file up to date with services or keys",
      .details = kRenderDetails,
      .example = "  conclave render nginx-upstreams /etc/nginx/conf.d/upstreams.conf \\\n"
                 "    --service web --min 1 --exec ./reload\n"
                 "  conclave render limits.tmpl /etc/app/limits --prefix config/app/ --min 1\n"
                 "  conclave render nginx --show",
      .flags = kRenderFlags},
     run_render},
    {{.name = "dns",
      .summary = "answer DNS queries for the services",
      .details = kDnsDetails,
      .example = "  conclave dns --listen 10.0.0.2:53 --domain example.internal\n"
                 "  dig -p 5300 @127.0.0.1 web.conclave.internal SRV",
      .flags = kDnsFlags},
     run_dns},
    {{.name = "mirror",
      .operands = "PREFIX",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "keep a copy of keys in another cluster or in files",
      .details = kMirrorDetails,
      .example = "  conclave mirror config/ --to 10.1.0.1:2379,10.1.0.2:2379\n"
                 "  conclave mirror config/app/ --to /etc/app/ --quiet",
      .flags = kMirrorFlags},
     run_mirror},
};

}  // namespace

std::span<const VerbRow> registry_verbs() {
  return kRegistryRows;
}

}  // namespace conclave::cli
