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
     .help = "services to write, separated by commas (default: all)",
     .is_list = true,
     .input = InputKind::name},
    kSelectTagFlag,
    kSelectMetaFlag,
    kSelectZoneFlag,
    kSelectVersionFlag,
    {.name = "prefix",
     .kind = FlagKind::text,
     .help = "let the template use the keys that begin with this prefix",
     .input = InputKind::prefix},
    {.name = "min",
     .kind = FlagKind::number,
     .fallback = "0",
     .help = "keep the previous instances or keys in FILE if fewer than N are left"},
    {.name = "allow-missing",
     .help = "write FILE even if a service or key that it uses is missing"},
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
     .help =
         "shell command that tests the new file, whose path is in $CONCLAVE_FILE; if repeated, all "
         "must pass",
     .is_list = true,
     .items_have_commas = true,
     .input = InputKind::line},
    {.name = "check-installed",
     .kind = FlagKind::text,
     .help = "like --check, but runs once the new FILE is in place; if it fails, the old FILE "
             "is put back",
     .is_list = true,
     .items_have_commas = true,
     .input = InputKind::line},
    {.name = "exec",
     .kind = FlagKind::text,
     .help = "shell line to run at the start and when the file has changed",
     .input = InputKind::line},
    {.name = "exec-timeout",
     .kind = FlagKind::duration,
     .fallback = "1m",
     .help = "time after which a check or --exec is terminated and fails; 0: none"},
    {.name = "set",
     .kind = FlagKind::text,
     .help = "values for the template: NAME=VALUE,…",
     .is_list = true,
     .input = InputKind::named_value},
    {.name = "wait",
     .kind = FlagKind::duration,
     .fallback = "200ms",
     .help = "minimum time between two writes of FILE"},
    kCopyFlag,
    kKeepMissingFlag,
    {.name = "once", .help = "write FILE once, and exit"},
    {.name = "show", .help = "print TEMPLATE and exit, so that you can base your own on it"},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kRenderDetails =
    "Fills in TEMPLATE with the current services, writes the result to FILE, and keeps "
    "running. Whenever instances change, it replaces FILE in one step. SIGHUP reads TEMPLATE "
    "again. If TEMPLATE is wrong or a check fails, the old FILE stays, and stderr says why.\n"
    "\n"
    "TEMPLATE is a file, or one of the built-in templates that are listed below. A built-in "
    "template with a \"-\" in its name writes only the backends, for your own configuration to "
    "include. The others write a whole configuration.\n"
    "\n"
    "If FILE has text that render did not write, render first saves a copy as .FILE.saved-N. "
    "The file .FILE.conclave records what render wrote. FILE keeps its owner, mode and ACL. "
    "If FILE is a link, its target is replaced. A mount point is overwritten in place.\n"
    "\n"
    "With --min N, a service that drops below N instances keeps its previous instances in "
    "FILE, even drained ones. They stay until the service has N again, or render is "
    "restarted. After a start, render first writes FILE when each --service has N instances. "
    "Without --service, all services count together. If TEMPLATE uses only keys, FILE stays "
    "as it is while there are fewer than N keys.\n"
    "\n"
    "If an instance's address is a host name that does not resolve, render leaves the "
    "instance out, even with --min, because nginx would refuse the whole FILE. stderr names "
    "the instance.\n"
    "\n"
    "Templates use the Mustache language. This one writes the instances that get requests:\n"
    "  {{#services}}{{name}} {{#available}}{{address}} {{/available}}{{/services}}\n"
    "\n"
    "An instance has id, address, host, port, status, weight, zone, version and "
    "metadata.NAME. These tags exist as well:\n"
    "  {{#service.NAME}}   one service\n"
    "  {{#instances}}      all instances of a service, including those that get no requests\n"
    "  {{#tags}}           an instance's tags, each as {{.}}\n"
    "  {{#tagged.TAG}}     true if the instance has this tag\n"
    "  {{label}}           the name or id with special characters replaced: \"/\" becomes "
    "\"..2f\"\n"
    "  {{small_label}}     the label with capital letters replaced, too\n"
    "  {{caseless_label}}  {{small_label}} if two services' names differ only in case, and "
    "otherwise {{label}}\n"
    "  {{json NAME}}       any text as a JSON string, with its quotes\n"
    "  {{#last}}           true for the last item of a list; {{#first}} exists, too\n"
    "  {{#weighted}}       true if the weights of a service's instances differ\n"
    "  {{#shares}}         each available instance, repeated in proportion to its weight\n"
    "  {{#keys}}           the keys below --prefix, each with {{name}} and {{value}}\n"
    "  {{value.NAME}}      the value of one key below --prefix\n"
    "  {{set.NAME}}        a value of --set\n"
    "\n"
    "Labels, addresses and numbers never contain a blank, but other values may. "
    "{{value.NAME}} is empty without --prefix, and {{set.NAME}} is empty without --set. An "
    "unknown name is an error.\n"
    "\n"
    "render keeps the old FILE if the key of a {{value.NAME}} is deleted, or if a mistyped "
    "--service or --prefix would leave FILE without backends or keys. --allow-missing "
    "overrides both rules.\n"
    "\n"
    "An inverted section gives a default for an empty zone or version, or for an absent key:\n"
    "  {{zone}}{{^zone}}anywhere{{/zone}}\n"
    "  {{#value.n}}{{value.n}}{{/value.n}}{{^value.n}}80{{/value.n}}\n"
    "\n"
    "Built-in templates with their checks, where MAIN is your own configuration:\n";

std::string render_details() {
  constexpr std::size_t kColumn = 19;
  std::string text(kRenderDetails);
  for (const render::BuiltInTemplate& each : render::built_in_templates()) {
    text.append("  ").append(each.name).append(kColumn - each.name.size(), ' ');
    text.append(each.check).append("\n");
  }
  return text +
         "\nFor --exec, use 'nginx -s reload' or 'systemctl reload caddy'. HAProxy ignores\n"
         "'systemctl reload' while it is still reloading, so the manual's page on render\n"
         "has a line that reloads HAProxy through its master socket.";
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
     .help = "how long clients may cache an answer; keep it shorter than the instances' --drain"},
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
     .help =
         "names for the NS records, if you delegate the domain (default: ns.DOMAIN, which is this "
         "server)",
     .is_list = true},
    {.name = "cname-always",
     .help =
         "give CNAMEs even to resolvers that reach this server by delegation; clients must then "
         "use _SERVICE._tcp for SRV queries"},
    kListenMetricsFlag,
    kCopyFlag,
    kKeepMissingFlag,
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kDnsDetails =
    "A DNS server for programs that can find services only by DNS. It answers with the "
    "instances that get requests. A and AAAA records have their addresses. SRV records also "
    "have their ports and weights.\n"
    "  web.conclave.internal         all instances of the service web\n"
    "  _web._tcp.conclave.internal   the same; NXDOMAIN if none gets requests\n"
    "  TAG.web.conclave.internal     the instances with this tag\n"
    "  ID.web.conclave.internal      one instance, even while it drains; an id outranks a tag\n"
    "\n"
    "In a name, each character other than a letter or digit becomes \"-\", as in "
    "10-0-0-7-8080.web.conclave.internal. A query for my_app works as well as one for my-app. If "
    "two services such as my-app and my_app get the same name, a query finds the service that is "
    "spelled exactly as in the query. If neither is, it finds the service that sorts first. An "
    "instance whose address is a host name has a CNAME. A service has a CNAME only if all its "
    "instances do.\n"
    "\n"
    "The server answers only for its domain, so let your resolver forward that domain. While "
    "the cluster is unreachable, the server gives its last answers, and stderr says how old "
    "they are.\n"
    "\n"
    "The client chooses how long an answer over UDP may be. In HAProxy, set "
    "accepted_payload_size 8192. If not all instances fit, the answer is marked as truncated. "
    "A truncated answer prefers the instances of --zone, and is always the same for the same "
    "client. The weight in an SRV record is 256 times that of the instance, because HAProxy "
    "divides it by 256.";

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
                   "    --service web --exec ./reload\n"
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
