#include <string>

#include "conclave/cli/turns/permit_flags.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/registry/host_match.h"
#include "conclave/runner/permit/rollout_policy.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

Result<runner::RolloutRunOptions> rollout_run_options(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.command.empty()) {
    return Error{Errc::invalid_argument, "conclave rollout run needs a COMMAND, after --"};
  }
  runner::RolloutRunOptions options;
  if (const auto taken = take_permit_flags(invocation, options); !taken) return taken.error();
  const std::string& name = arguments.operands.front();
  const RolloutRequest request{
      .id = arguments.has("id") ? arguments.text("id") : HolderInfo::of_this_process("").host,
      .zone = arguments.text("zone"),
      .ttl = options.supervisor.ttl,
      .drain_host = arguments.text("drain-host")};
  Result<void> good = session::check_part("the rollout's name", name);
  if (good) good = session::check_part("--id", request.id);
  if (good && arguments.has("zone")) good = session::check_part("--zone", request.zone);
  if (!good) return good.error();
  if (arguments.has("drain-host")) {
    if (const Result<std::string> host = registry::checked_host(request.drain_host); !host) {
      return Error{Errc::invalid_argument, "--drain-host: " + host.error().message};
    }
  }
  options.host = {.rollout = name,
                  .request = request,
                  .reboots = arguments.is_set("reboot"),
                  .resume_only = arguments.is_set("resume"),
                  .timeout_status = options.supervisor.timeout_status,
                  .drain_time = arguments.duration("drain-time")};
  options.boot_id_file = arguments.text("boot-id-file");
  return options;
}

}  // namespace

int run_rollout_run(const Invocation& invocation) {
  const auto options = rollout_run_options(invocation);
  if (!options) return fail(options.error());
  return finish(invocation.arguments, runner::run_rollout_host(*options));
}

}  // namespace conclave::cli
