#include "conclave/semaphore/checkpoint.h"

#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "conclave/cli/verbs/verb_table.h"
#include "conclave/runner/permit/checkpoint.h"
#include "conclave/semaphore/entries.h"
#include "conclave/session/store_calls.h"

namespace conclave::cli {
namespace {

using runner::RunAccess;

std::optional<std::string> inherited(const std::string& name) {
  const char* value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe)
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

// Empty: the permit is not pinned.
std::string checkpoint_file() {
  return inherited(runner::kCheckpointFileVariable).value_or("");
}

// A transaction that the store carries out only while the command has its permit.
GuardedTxn txn_of(Client& client, const RunAccess& run) {
  GuardedTxn txn(client, run.guards.front());
  for (const Guard& guard : run.guards) txn.when(guard.compare());
  return txn;
}

std::string checkpoint_key(const RunAccess& run) {
  return semaphore::Keys(run.semaphore).checkpoint(run.id);
}

int fail_to_reach(const Error& error, const RunAccess& run) {
  const bool lost = error.code == Errc::mismatch || error.code == Errc::not_held;
  if (!lost) return fail(error);
  return fail({Errc::not_held, "the permit of " + run.semaphore + " for " + run.id +
                                   " is over or lost, so its checkpoint is out of reach"});
}

Result<std::string> bytes_to_put(const Arguments& arguments) {
  Result<std::string> bytes =
      arguments.operands.empty() ? all_of_standard_input() : arguments.operands.front();
  if (!bytes) return bytes;
  if (const Result<void> good = semaphore::check_checkpoint(*bytes); !good) return good.error();
  return bytes;
}

int put_pinned(const Arguments& arguments, const RunAccess& run, std::string bytes) {
  const Result<void> written = runner::write_checkpoint_file(checkpoint_file(), bytes);
  if (!written) return fail_to_reach(written.error(), run);
  // The runner copies the file to the store within seconds, but a reboot may come first.
  if (auto client = connect(arguments)) {
    Txn txn;
    txn.compares.push_back(exists(run.guards.front().key()));
    txn.success.emplace_back(Put{.key = checkpoint_key(run), .value = std::move(bytes)});
    static_cast<void>(session::commit(*client, std::move(txn), std::chrono::seconds(1)));
  }
  return 0;
}

int get_of_rollout() {
  const auto bytes = runner::read_checkpoint_file(checkpoint_file());
  return bytes ? print(bytes->value_or("")) : fail(bytes.error());
}

int put_of_rollout(const Arguments& arguments) {
  const Result<std::string> bytes = bytes_to_put(arguments);
  if (!bytes) return fail(bytes.error());
  const Result<void> written = runner::write_checkpoint_file(checkpoint_file(), *bytes);
  return written ? 0 : fail(written.error());
}

}  // namespace

int run_checkpoint_get(const Invocation& invocation) {
  if (runner::is_rollout_checkpoint(checkpoint_file())) return get_of_rollout();
  const auto run = RunAccess::from(inherited);
  if (!run) return fail(run.error());
  if (const std::string file = checkpoint_file(); !file.empty()) {
    const auto bytes = runner::read_checkpoint_file(file);
    return bytes ? print(bytes->value_or("")) : fail_to_reach(bytes.error(), *run);
  }
  auto client = connect(invocation.arguments);
  if (!client) return fail(client.error());
  const auto bytes = semaphore::read_checkpoint(txn_of(*client, *run), checkpoint_key(*run),
                                                invocation.arguments.duration("command-timeout"));
  if (!bytes) return fail_to_reach(bytes.error(), *run);
  return print(bytes->value_or(""));
}

int run_checkpoint_put(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (runner::is_rollout_checkpoint(checkpoint_file())) return put_of_rollout(arguments);
  const auto run = RunAccess::from(inherited);
  if (!run) return fail(run.error());
  Result<std::string> bytes = bytes_to_put(arguments);
  if (!bytes) return fail(bytes.error());
  if (!checkpoint_file().empty()) return put_pinned(arguments, *run, *std::move(bytes));
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto written =
      semaphore::write_checkpoint(txn_of(*client, *run), checkpoint_key(*run), *std::move(bytes),
                                  arguments.duration("command-timeout"));
  if (!written) return fail_to_reach(written.error(), *run);
  return 0;
}

}  // namespace conclave::cli
