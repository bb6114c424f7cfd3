#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/recipe_permissions.h"
#include "conclave/pipe/serve.h"

namespace conclave::cli {
namespace {

Result<void> check_exclusive_name(const std::string& name) {
  const Result<std::string> warning = warning_about(ValueKind::exclusive_name, name, "the name");
  return warning ? Result<void>() : warning.error();
}

Error with_pipe_advice(const std::string& key_namespace, Error error, const std::string& op,
                       const std::string& name) {
  if (error.reason == ErrorReason::login_required) {
    error.message += "; authentication is on, so log in";
  }
  if (error.reason != ErrorReason::missing_right || name.empty()) return error;
  std::vector<std::string> command{"register", name, "--namespace", key_namespace};
  if (op == "lock" || op == "semaphore" || op == "once") command.front() = op;
  if (op == "lock_all" || op == "set_limit")
    command.front() = op == "lock_all" ? "lock" : "semaphore";
  if (op == "campaign" || op == "leader") command.front() = "elect";
  if (op == "instances" || op == "pick") command.front() = "discover";
  if (op == "leader") command.emplace_back("--leader");
  if (op == "take" || op == "add_tasks" || op == "retry_tasks" || op == "queue_status") {
    command.front() = op == "queue_status" ? "wait" : "add";
    command.insert(command.begin(), "tasks");
  }
  return with_needed_permissions(command, std::move(error));
}

int run_pipe(const Arguments& arguments) {
  const Result<std::chrono::seconds> ttl = ttl_of(arguments);
  if (!ttl) return fail(ttl.error());
  // Never prompt for the password, because the prompt would consume the first request on stdin.
  const std::string user = arguments.get(kUserFlag);
  if (!user.empty() && !user.contains(':') && !arguments.has(kPasswordFlag)) {
    return fail(usage_error("--user needs --password or --password-file"));
  }
  Result<ClientOptions> connection = client_options(arguments);
  if (!connection) return fail(connection.error());
  const Result<void> served = pipe_bridge::serve(
      {.client = *std::move(connection),
       .ttl = *ttl,
       .release = CONCLAVE_VERSION,
       .check_name = check_exclusive_name,
       .explain = std::bind_front(with_pipe_advice, arguments.get(kNamespaceFlag))});
  return served ? 0 : fail(served.error());
}

constexpr Flag kPipeFlags[] = {kTtlRow};

constexpr std::string_view kPipeDetails =
    "Reads requests from standard input and writes answers to standard output, one JSON object on "
    "each line. A program in any language can start it as a child process, and then use locks, "
    "elections, semaphores, task queues and the registry. Conclave's Python package works this "
    "way.\n"
    "\n"
    "When the input ends or the parent process is gone, everything is released. Unless the input "
    "is a terminal, SIGINT, SIGTERM and SIGHUP are ignored, because the parent may still be "
    "working under its locks.\n"
    "\n"
    "tools/bridges/pipe/README.md in Conclave's source describes the protocol.";

constexpr Verb kPipeRows[] = {
    {.name = "pipe",
     .summary = "serve locks and the other recipes to a parent process, in JSON",
     .details = kPipeDetails,
     .example = "  conclave pipe --ttl 30s",
     .flags = kPipeFlags,
     .run = run_pipe},
};

}  // namespace

extern constexpr VerbTable kPipeTable = kPipeRows;

}  // namespace conclave::cli
