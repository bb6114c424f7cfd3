#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/cli/verbs/until_signal.h"
#include "conclave/registry/summary.h"
#include "conclave/render/driver/render_job.h"

namespace conclave::cli {
namespace {

constexpr ListFlag kServiceFlag{"service", ValueKind::name};
constexpr NumberFlag kMinFlag{"min"};
constexpr BooleanFlag kAllowMissingFlag{"allow-missing"};
constexpr RepeatedFlag kRenderCheckFlag{"check", ValueKind::line};
constexpr RepeatedFlag kCheckInstalledFlag{"check-installed", ValueKind::line};
constexpr TextFlag kRenderExecFlag{"exec", ValueKind::line};
constexpr DurationFlag kRenderExecTimeoutFlag{"exec-timeout"};
constexpr ListFlag kSetFlag{"set", ValueKind::named_value};
constexpr DurationFlag kWaitFlag{"wait"};
constexpr BooleanFlag kRenderOnceFlag{"once"};
constexpr BooleanFlag kShowFlag{"show"};

Result<render::JobOptions> render_flags(const Arguments& arguments) {
  if (arguments.operands.size() < 2) {
    return usage_error("render needs a file to write, after the template");
  }
  if (arguments.get(kMinFlag) < 0) return usage_error("--min must not be below 0");
  auto values = arguments.pairs(kSetFlag);
  if (!values) return values.error();
  auto access = FileAccess::parse(arguments.if_given(kOwnerFlag), arguments.if_given(kModeFlag));
  if (!access) return access.error();
  if (arguments.has(kRenderPrefixFlag)) access = access->or_private();
  const auto selector = selector_of(arguments);
  if (!selector) return selector.error();
  DirectoryOptions directory = directory_options(arguments);
  directory.publish_interval = arguments.get(kWaitFlag);
  directory.selector = *selector;
  const std::string& path = arguments.operands[1];
  const bool once = arguments.get(kRenderOnceFlag);
  std::vector<std::string> exec;
  if (arguments.has(kRenderExecFlag)) exec.push_back(arguments.get(kRenderExecFlag));
  return render::JobOptions{.template_name = arguments.operands[0],
                            .source = {.services = arguments.list(kServiceFlag),
                                       .directory = std::move(directory),
                                       .selection = selector_text(*selector),
                                       .prefix = arguments.if_given(kRenderPrefixFlag),
                                       .once = once},
                            .file = {.path = path,
                                     .access = *access,
                                     .checks = arguments.get(kRenderCheckFlag),
                                     .installed_checks = arguments.get(kCheckInstalledFlag),
                                     .exec = std::move(exec),
                                     .exec_timeout = arguments.get(kRenderExecTimeoutFlag)},
                            .renderer = {.path = path,
                                         .min = arguments.get(kMinFlag),
                                         .values = std::move(*values),
                                         .once = once,
                                         .quiet = arguments.get(kQuietFlag),
                                         .allows_missing = arguments.get(kAllowMissingFlag)}};
}

int run_render(const Arguments& arguments) {
  if (arguments.get(kShowFlag)) return print(render::read_template(arguments.operands.at(0)));
  auto options = render_flags(arguments);
  if (!options) return fail(options.error());
  auto job = render::prepare_job(std::move(*options), arguments.command_line, say);
  if (!job) return fail(job.error());
  return run_until_signal(arguments, [&job](Client& client, const std::stop_token& stop) {
    return exit_status_of((*job)(client, stop), stop);
  });
}

constexpr Flag kRenderFlags[] = {
    {kServiceFlag,
     {.help = "services to write, separated by commas (default: all)", .recipe = &kServiceRecipe}},
    kSelectTagRow,
    kSelectMetaRow,
    kSelectZoneRow,
    kSelectVersionRow,
    {kRenderPrefixFlag, {.help = "let the template use the keys that begin with this prefix"}},
    {kMinFlag,
     {.fallback = "0",
      .help = "keep the previous instances or keys in FILE if fewer than N are left"}},
    {kAllowMissingFlag, {.help = "write FILE even if a service or key that it uses is missing"}},
    {kOwnerFlag, {.help = "USER, USER:GROUP or :GROUP for a new FILE"}},
    {kModeFlag, {.help = "permissions for a new FILE (default with --prefix: 600)"}},
    {kRenderCheckFlag,
     {.help = "shell command that tests the new file, whose path is in $CONCLAVE_FILE; if "
              "repeated, all must pass"}},
    {kCheckInstalledFlag,
     {.help = "like --check, but runs once the new FILE is in place; if it fails, the old FILE is "
              "restored"}},
    {kRenderExecFlag, {.help = "shell line to run at the start and when the file has changed"}},
    {kRenderExecTimeoutFlag,
     {.fallback = "1m",
      .help = "time after which a check or --exec is terminated and fails; 0: none"}},
    {kSetFlag, {.help = "values for the template: NAME=VALUE,…"}},
    {kWaitFlag, {.fallback = "200ms", .help = "minimum time between two writes of FILE"}},
    kCopyRow,
    kKeepMissingRow,
    {kRenderOnceFlag, {.help = "write FILE once, and exit", .excludes = "wait"}},
    {kShowFlag,
     {.help = "print TEMPLATE and exit, so that you can base your own on it",
      .acts_on_existing = true,
      .excludes = "FILE"}},
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors", .goes_with_actions = true}},
};

constexpr std::string_view kRenderDetails =
    "Fills in TEMPLATE with the current services, writes the result to FILE, and keeps "
    "running. Whenever instances change, it replaces FILE in one step. SIGHUP reads TEMPLATE "
    "again. If TEMPLATE is wrong or a check fails, the old FILE stays, and stderr says why.\n"
    "\n"
    "TEMPLATE is a file, or one of the built-in templates that are listed below. A built-in "
    "template with a \"-\" in its name writes only the backends, for your own configuration to "
    "include. The others write a whole configuration. The template caddy needs "
    "--set timeout=TIME, the longest time that an instance may take to answer.\n"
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
    "  {{#sampled}}        true for up to 500 instances, spread evenly over their list\n"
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
    "The built-in templates are nginx, nginx-upstreams, haproxy, haproxy-backends, caddy and "
    "caddy-upstreams. For each, /usr/share/doc/conclave/examples/render-TEMPLATE has the "
    "arguments that check the file, reload the gateway and confirm that. If --exec exits with "
    "status 118 for a refused reload, render backs off for up to 5 minutes.";

constexpr Verb kRenderVerbs[] = {
    {.name = "render",
     .operands = "TEMPLATE FILE",
     .checks_last_operand = true,
     .operand_kinds = {ValueKind::path, ValueKind::path},
     .summary = "keep a configuration file up to date with services or keys",
     .details = kRenderDetails,
     .example = "  conclave render nginx-upstreams /etc/nginx/conf.d/upstreams.conf \\\n"
                "    --service web --exec ./reload\n"
                "  conclave render limits.tmpl /etc/app/limits --prefix config/app/ --min 1\n"
                "  conclave render nginx --show",
     .flags = kRenderFlags,
     .run = run_render},
};

}  // namespace

extern constexpr VerbTable kRenderTable = kRenderVerbs;

}  // namespace conclave::cli
