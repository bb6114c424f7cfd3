#include "conclave/runner/permit/checkpoint.h"

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "conclave/cli/verbs/context.h"
#include "conclave/client/settings/variables.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/runner/tasks/task_policy.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/write_order.h"

namespace conclave::cli {
namespace {

using client::process_variable;

// A rollout keeps its checkpoint in a file. Semaphores and tasks keep theirs in the store. A pinned
// permit uses both places.
struct CheckpointOptions {
  std::string file{};
  runner::RunAccess run{};  // without guards for a rollout or a task
  std::string task_token{};
  Duration timeout{};

  std::string key() const { return semaphore::Keys(run.semaphore).checkpoint(run.id); }
  // Returns a transaction that succeeds only while the command holds its permit.
  GuardedTxn txn(Client& client) const {
    GuardedTxn guarded(client, run.guards.front());
    for (const Guard& guard : run.guards) guarded.when(guard.compare());
    return guarded;
  }
};

Result<CheckpointOptions> checkpoint_options(const Arguments& arguments) {
  CheckpointOptions options{.file = process_variable(runner::kCheckpointFileVariable).value_or(""),
                            .timeout = arguments.get(kCommandTimeoutFlag)};
  if (runner::is_rollout_checkpoint(options.file)) return options;
  // A task worker clears this variable, so it is set only under a semaphore inside the task.
  if (process_variable(runner::kRunIdVariable).value_or("").empty()) {
    options.task_token = process_variable(runner::kTaskTokenVariable).value_or("");
    if (!options.task_token.empty()) return options;
  }
  Result<runner::RunAccess> run = runner::RunAccess::from(process_variable);
  if (!run) return run.error();
  options.run = *std::move(run);
  return options;
}

int fail_to_reach(const Error& error, const runner::RunAccess& run) {
  const bool lost = error.code == Errc::mismatch || error.code == Errc::not_held;
  if (!lost || run.guards.empty()) return fail(error);
  return fail({Errc::not_held, "the permit of " + run.semaphore + " for " + run.id +
                                   " is over or lost, so its checkpoint is out of reach"});
}

// An outage or a full store must not make a task's script fail, which would waste an attempt. So
// the call is repeated, unless the user has set a time limit. The worker terminates the script when
// it loses the task.
template <class Call>
auto call_for_task(const Arguments& arguments, const Call& call) {
  const auto once = [&]() -> std::invoke_result_t<Call, Client&> {
    auto client = connect(arguments, process_variable(kTaskNamespaceVariable));
    if (!client) return client.error();
    return call(*client);
  };
  std::optional<decltype(once())> result;
  runner::retry({}, Instant::max(), [&]() -> std::optional<Duration> {
    result = once();
    if (*result || !runner::is_retryable(result->error()) || arguments.has(kCommandTimeoutFlag))
      return std::nullopt;
    return std::chrono::milliseconds(500);
  });
  return *std::move(result);  // NOLINT(bugprone-unchecked-optional-access)
}

Result<std::optional<std::string>> get_checkpoint(const Arguments& arguments,
                                                  const CheckpointOptions& options) {
  if (!options.task_token.empty()) {
    return call_for_task(arguments, [&](Client& client) {
      return Task::read_checkpoint(client, options.task_token, options.timeout);
    });
  }
  if (!options.file.empty()) return runner::read_checkpoint_file(options.file);
  auto client = connect(arguments, process_variable(kPermitNamespaceVariable));
  if (!client) return client.error();
  return semaphore::read_checkpoint(options.txn(*client), options.key(), options.timeout);
}

Result<void> put_checkpoint(const Arguments& arguments, const CheckpointOptions& options,
                            std::string bytes) {
  if (!options.task_token.empty()) {
    return call_for_task(arguments, [&](Client& client) {
      return Task::save_checkpoint(client, options.task_token, bytes, options.timeout);
    });
  }
  if (Result<void> good = semaphore::check_checkpoint(bytes); !good) return good;
  if (options.file.empty()) {
    auto client = connect(arguments, process_variable(kPermitNamespaceVariable));
    if (!client) return client.error();
    return semaphore::write_checkpoint(options.txn(*client), options.key(), bytes, options.timeout);
  }
  Result<void> written = runner::write_checkpoint_file(options.file, bytes);
  if (!written || options.run.guards.empty()) return written;
  // Write to the store now. The runner would copy the file soon, but a reboot may come first.
  if (auto client = connect(arguments, process_variable(kPermitNamespaceVariable))) {
    Txn txn;
    txn.compares.push_back(exists(options.run.guards.front().key()));
    txn.success.emplace_back(Put{.key = options.key(), .value = std::move(bytes)});
    static_cast<void>(
        session::WriteOrder().commit(*client, txn, options.key(), std::chrono::seconds(1)));
  }
  return {};
}

int run_checkpoint_get(const Arguments& arguments) {
  const auto options = checkpoint_options(arguments);
  if (!options) return fail(options.error());
  const auto bytes = get_checkpoint(arguments, *options);
  return bytes ? print(bytes->value_or("")) : fail_to_reach(bytes.error(), options->run);
}

int run_checkpoint_put(const Arguments& arguments) {
  const auto options = checkpoint_options(arguments);
  if (!options) return fail(options.error());
  Result<std::string> bytes =
      arguments.operands.empty() ? all_of_standard_input() : arguments.operands.front();
  if (!bytes) return fail(bytes.error());
  const Result<void> written = put_checkpoint(arguments, *options, *std::move(bytes));
  return written ? 0 : fail_to_reach(written.error(), options->run);
}

constexpr std::string_view kCheckpointDetails =
    "A checkpoint is a note of up to 1 MiB in which a long job records how far it has come. "
    "Use these commands inside the COMMAND of conclave tasks work, conclave semaphore --id or "
    "conclave rollout run. Without VALUE, checkpoint put reads standard input.\n"
    "\n"
    "If COMMAND fails or its machine dies, the next run with the same id can read the "
    "checkpoint. When COMMAND succeeds, the checkpoint is removed. In a rollout, a checkpoint "
    "belongs to one version.\n"
    "\n"
    "If the task or permit has been lost, both commands exit with status 121. If the cluster is "
    "unreachable, they exit with status 122; for a task they wait instead, unless you give "
    "--command-timeout. In a rollout or with --pinned, the checkpoint is "
    "on the host's disk, so the commands work without the cluster.";

constexpr Verb kCheckpointVerbs[] = {
    {.name = "checkpoint get",
     .summary = "print a run's checkpoint, if it has one",
     .details = kCheckpointDetails,
     .example = "  conclave checkpoint get | ./go-on-after",
     .run = run_checkpoint_get},
    {.name = "checkpoint put",
     .operands = "[VALUE]",
     .summary = "save how far a run has come",
     .details = kCheckpointDetails,
     .example = "  conclave checkpoint put packages-installed\n"
                "  ./describe-state | conclave checkpoint put",
     .run = run_checkpoint_put},
};

}  // namespace

extern constexpr VerbTable kCheckpointTable = kCheckpointVerbs;

}  // namespace conclave::cli
