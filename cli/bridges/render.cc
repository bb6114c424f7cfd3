#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/cli/args/repeated_flag.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/cli/verbs/until_signal.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/render/driver/render_job.h"

namespace conclave::cli {
namespace {

Result<render::JobOptions> render_flags(const Arguments& arguments) {
  const auto given = [&arguments](std::string_view flag) {
    return arguments.has(flag) ? std::optional(arguments.text(flag)) : std::nullopt;
  };
  if (arguments.operands.size() < 2) {
    return Error{Errc::invalid_argument, "render needs a file to write, after the template"};
  }
  if (arguments.number("min") < 0)
    return Error{Errc::invalid_argument, "--min must not be below 0"};
  auto values = arguments.pairs("set");
  if (!values) return values.error();
  const auto access = render::FileAccess::parse(given("owner"), given("mode"));
  if (!access) return access.error();
  const auto selector = selector_of(arguments);
  if (!selector) return selector.error();
  DirectoryOptions directory = directory_options(arguments);
  directory.publish_interval = arguments.duration("wait");
  directory.selector = *selector;
  const std::string& path = arguments.operands[1];
  const bool once = arguments.is_set("once");
  return render::JobOptions{.template_name = arguments.operands[0],
                            .source = {.services = arguments.list("service"),
                                       .directory = std::move(directory),
                                       .selection = selector_text(*selector),
                                       .prefix = given("prefix"),
                                       .once = once},
                            .file = {.path = path,
                                     .access = *access,
                                     .checks = values_of(arguments, "check"),
                                     .installed_checks = values_of(arguments, "check-installed"),
                                     .exec = values_of(arguments, "exec"),
                                     .exec_timeout = arguments.duration("exec-timeout")},
                            .renderer = {.path = path,
                                         .min = arguments.number("min"),
                                         .values = std::move(*values),
                                         .once = once,
                                         .quiet = arguments.is_set("quiet"),
                                         .allows_missing = arguments.is_set("allow-missing")}};
}

}  // namespace

int run_render(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.is_set("show")) return print(render::read_template(arguments.operands.at(0)));
  auto options = render_flags(arguments);
  if (!options) return fail(options.error());
  auto job = render::prepare_job(std::move(*options), invocation.command_line, say);
  return job ? run_until_signal(arguments, *job) : fail(job.error());
}

}  // namespace conclave::cli
