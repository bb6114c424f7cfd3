#include "conclave/runner/policies/once.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "conclave/cli/once/once_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

int list_jobs(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "--list");
  if (!json) return fail(json.error());
  if (!arguments.command.empty()) {
    return fail({Errc::invalid_argument, "--list runs no COMMAND: " + arguments.command.front()});
  }
  const std::string name = arguments.operands.empty() ? "" : arguments.operands.front();
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto list = Once::list(*client, name);
  if (!list) return fail(list.error());
  return print(*json ? jobs_json(*list) : jobs_text(name, *list));
}

Result<OnceOptions> once_options(const Arguments& arguments) {
  const auto wrong = [](const char* what) { return Error{Errc::invalid_argument, what}; };
  if (arguments.operands.empty()) return wrong("once needs a NAME, or --list");
  if (!arguments.has("every")) {
    return wrong("--every is missing: the time from one run to the next, as in --every 1h");
  }
  if (arguments.command.empty()) return wrong("once needs a COMMAND to run, after --");
  const std::string label = arguments.text("label");
  OnceOptions options{.every = arguments.duration("every"),
                      .attempts = static_cast<int>(
                          std::clamp<std::int64_t>(arguments.number("attempts"), 0, 1'000'000)),
                      .standby = arguments.is_set("standby"),
                      .label = label.empty() ? arguments.command.front() : label};
  if (auto good = Once::check(arguments.operands.front(), options); !good) return good.error();
  return options;
}

}  // namespace

int run_once(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.is_set("list")) return list_jobs(arguments);
  const auto job = once_options(arguments);
  if (!job) return fail(job.error());
  const auto options = supervisor_options(invocation);
  if (!options) return fail(options.error());
  return finish(arguments, runner::run_job_if_due(*options, arguments.operands.front(), *job));
}

}  // namespace conclave::cli
