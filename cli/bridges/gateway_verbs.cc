#include <string>
#include <string_view>

#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/render/gateway_templates.h"

namespace conclave::cli {

int run_render(const Invocation& invocation);
int run_dns(const Invocation& invocation);

namespace {

constexpr Flag kRenderFlags[] = {
    {.name = "service",
     .kind = FlagKind::text,
     .help = "services to write, separated by commas (without it: all)",
     .is_list = true,
     .input = InputKind::name},
    kSelectTagFlag,
    kSelectMetaFlag,
    kSelectZoneFlag,
    kSelectVersionFlag,
    {.name = "prefix",
     .kind = FlagKind::text,
     .help = "give the template the keys that begin with this",
     .input = InputKind::prefix},
    {.name = "min",
     .kind = FlagKind::number,
     .fallback = "0",
     .help = "least number of instances that a service keeps in FILE, or of keys"},
    {.name = "allow-missing",
     .help = "write FILE although a value.NAME, a service or the keys that it had are missing"},
    {.name = "owner",
     .kind = FlagKind::text,
     .help = "USER, USER:GROUP or :GROUP for a new FILE",
     .input = InputKind::word},
    {.name = "mode",
     .kind = FlagKind::text,
     .help = "permissions for a new FILE, as 640",
     .input = InputKind::word},
    {.name = "check",
     .kind = FlagKind::text,
     .help = "shell line that must accept the new file, $CONCLAVE_FILE",
     .input = InputKind::line},
    {.name = "check-installed",
     .kind = FlagKind::text,
     .help = "shell line that must accept FILE once it is new, or the old one comes back",
     .input = InputKind::line},
    {.name = "exec",
     .kind = FlagKind::text,
     .help = "shell line to run at the start and when the file has changed",
     .input = InputKind::line},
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
    "TEMPLATE is a file, or one of the built-in templates that are listed below. Those with a "
    "\"-\"\n"
    "have only the services, for a configuration of yours that includes FILE; the others are\n"
    "whole configurations.\n"
    "\n"
    "A text in FILE that render did not write is first saved beside it, as .FILE.saved-1, -2, …;\n"
    ".FILE.conclave records what it wrote. FILE keeps its owner, mode and ACL. If it is a link,\n"
    "the file that it leads to is replaced; a mount point is overwritten in place.\n"
    "\n"
    "--min N applies to each service by itself: if it had at least N instances in FILE, and now\n"
    "fewer than N get requests, the former ones stay in FILE until it has N again or conclave\n"
    "render is restarted. After a start, FILE is first written when each --service has N\n"
    "instances or, without --service, all services together have them. A FILE of keys alone\n"
    "stays as it is while there are fewer than N keys.\n"
    "\n"
    "An instance whose address is a host name is left out of a new FILE while that name cannot\n"
    "be resolved, --min or not, since nginx would refuse all of FILE. A line on stderr names it.\n"
    "\n"
    "Templates are in the language of Mustache:\n"
    "  {{#services}} {{name}} {{#available}} {{address}} {{weight}} {{/available}} {{/services}}\n"
    "writes the instances that get requests; {{#instances}} has all. {{#service.NAME}} is one\n"
    "service. An instance has id, address, host, port, status, weight, zone, version,\n"
    "metadata.NAME, {{#tags}} {{.}} {{/tags}} and {{#tagged.TAG}}. {{label}} is the name or id\n"
    "with its special characters replaced, such as \"/\" by \"..2f\"; {{small_label}} replaces\n"
    "capital letters, too, and {{caseless_label}} only where two services differ in nothing else.\n"
    "Only labels, addresses and numbers are sure to be one word; {{json NAME}} writes any text as\n"
    "a string of JSON, with its quotes. The items of a list have first and last, as in\n"
    "{{^last}},{{/last}}. {{#weighted}} asks whether a service's weights differ, and {{#shares}}\n"
    "repeats each available instance in proportion to its weight.\n"
    "With --prefix there are {{#keys}} {{name}} {{value}} {{/keys}} and {{value.NAME}}.\n"
    "{{set.NAME}} is a value of --set. Without their flags, these are empty. Any other name is an\n"
    "error. FILE stays if a value.NAME that it had has no key, or if it would lose its instances\n"
    "or keys to a name that has none; --allow-missing overrides both.\n"
    "A section gives a default for an empty zone or version, and for a name that does not exist:\n"
    "  {{zone}}{{^zone}}anywhere{{/zone}}\n"
    "  {{#value.port}}{{value.port}}{{/value.port}}{{^value.port}}80{{/value.port}}\n"
    "\n"
    "Built-in templates with their checks, where MAIN is your own configuration:\n";

std::string render_details() {
  constexpr std::size_t kColumn = 19;
  std::string text(kRenderDetails);
  for (const render::BuiltInTemplate& each : render::built_in_templates()) {
    text.append("  ").append(each.name).append(kColumn - each.name.size(), ' ');
    text.append(each.check).append("\n");
  }
  return text + "For --exec: nginx -s reload, systemctl reload haproxy, systemctl reload caddy";
}

constexpr Flag kDnsFlags[] = {
    {.name = "listen",
     .kind = FlagKind::text,
     .fallback = "127.0.0.1:5300",
     .help = "address for UDP and TCP",
     .input = InputKind::word},
    {.name = "domain",
     .kind = FlagKind::text,
     .fallback = "conclave.internal",
     .help = "domain that contains the names of the services",
     .input = InputKind::word},
    {.name = "ttl",
     .kind = FlagKind::duration,
     .fallback = "2s",
     .help = "time for which clients may use an answer; less than --drain of the instances"},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "prefer the instances of this zone, by their priority in SRV records",
     .input = InputKind::name},
    {.name = "max-udp-size",
     .kind = FlagKind::number,
     .fallback = "8192",
     .help = "longest answer over UDP, in bytes; 1232 if your network drops fragments"},
    {.name = "name-server",
     .kind = FlagKind::text,
     .help = "the servers to which the domain is delegated (without it: ns.DOMAIN, this one)",
     .is_list = true},
    {.name = "cname-always",
     .help = "CNAMEs also where the domain is delegated; ask for SRV at _SERVICE._tcp then"},
    kListenMetricsFlag,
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
    "10-0-0-7-8080.web.conclave.internal; a \"_\" may also stay. An instance whose address is a\n"
    "host name has a CNAME; a service has one only if all its instances do. Let your resolver\n"
    "forward the queries for this domain; the server answers no others. While the store is\n"
    "unreachable, it keeps giving the last answers, and a line on stderr says how old they are.\n"
    "\n"
    "An answer over UDP is as long as the client allows (HAProxy: accepted_payload_size 8192).\n"
    "If not all instances fit, it is marked as truncated, and each client address always gets\n"
    "the same ones, those of --zone first. The weight in an SRV record is 256 times that of the\n"
    "instance, since HAProxy divides it by 256.\n"
    "\n"
    "If several services get the same name (my-app, my_app), it stands for the one that is\n"
    "spelled so, or else for the first in byte order.";

}  // namespace

std::span<const VerbRow> gateway_verbs() {
  static const std::string details = render_details();
  static const VerbRow rows[] = {
      {{.name = "render",
        .operands = "TEMPLATE FILE",
        .operands_min = 1,
        .operands_max = 2,
        .operand_inputs = {InputKind::path, InputKind::path},
        .summary = "keep a configuration file up to date with services or keys",
        .details = details,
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
  };
  return rows;
}

}  // namespace conclave::cli
