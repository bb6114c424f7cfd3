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

// The flags of `once`, but for those that supervisor_options() reads.
struct OnceFlags {
  std::string name{};  // empty only for --list
  bool lists = false;
  bool in_json = false;
  OnceOptions job{};
};

Result<OnceFlags> once_flags(const Arguments& arguments) {
  const auto wrong = [](const std::string& why) { return Error{Errc::invalid_argument, why}; };
  const std::string name = arguments.operands.empty() ? "" : arguments.operands.front();
  if (arguments.is_set("list")) {
    const Result<bool> json = wants_json(arguments, "--list");
    if (!json) return json.error();
    return OnceFlags{.name = name, .lists = true, .in_json = *json};
  }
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
  if (auto good = Once::check(name, options); !good) return good.error();
  return OnceFlags{.name = name, .job = options};
}

}  // namespace

int run_once(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto flags = once_flags(arguments);
  if (!flags) return fail(flags.error());
  if (flags->lists) {
    auto client = connect(arguments);
    if (!client) return fail(client.error());
    const auto list = Once::list(*client, flags->name);
    if (!list) return fail(list.error());
    return print(flags->in_json ? jobs_json(*list) : jobs_text(flags->name, *list));
  }
  const auto options = supervisor_options(invocation);
  if (!options) return fail(options.error());
  return finish(arguments, runner::run_job_if_due(*options, flags->name, flags->job));
}

}  // namespace conclave::cli
