#include <string>

#include "conclave/cli/turns/permit_flags.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/runner/permit/rollout_policy.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

Result<runner::RolloutRunOptions> rollout_run_options(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.command.empty()) {
    return Error{Errc::invalid_argument, "conclave rollout run needs a COMMAND, after --"};
  }
  const auto supervisor = supervisor_options(invocation);
  if (!supervisor) return supervisor.error();
  const std::string& name = arguments.operands.front();
  const RolloutRequest request{
      .id = arguments.has("id") ? arguments.text("id") : HolderInfo::of_this_process("").host,
      .zone = arguments.text("zone"),
      .ttl = supervisor->ttl};
  Result<void> good = session::check_part("the rollout's name", name);
  if (good) good = session::check_part("--id", request.id);
  if (good && arguments.has("zone")) good = session::check_part("--zone", request.zone);
  if (!good) return good.error();
  const auto directory = state_directory_of(arguments);
  if (!directory) return directory.error();
  const auto settle = settle_options(arguments);
  if (!settle) return settle.error();
  return runner::RolloutRunOptions{.supervisor = *supervisor,
                                   .host = {.rollout = name,
                                            .request = request,
                                            .reboots = arguments.is_set("reboot"),
                                            .resume_only = arguments.is_set("resume"),
                                            .timeout_status = supervisor->timeout_status},
                                   .settle = *settle,
                                   .state_directory = *directory,
                                   .boot_id_file = arguments.text("boot-id-file"),
                                   .environment = connection_variables(arguments)};
}

}  // namespace

int run_rollout_run(const Invocation& invocation) {
  const auto options = rollout_run_options(invocation);
  if (!options) return fail(options.error());
  return finish(invocation.arguments, runner::run_rollout_host(*options));
}

}  // namespace conclave::cli
