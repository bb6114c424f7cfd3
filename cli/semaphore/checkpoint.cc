#include "conclave/semaphore/checkpoint.h"

#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "conclave/cli/args/run_access.h"
#include "conclave/cli/semaphore/command_permit.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/runner/pin_directory.h"
#include "conclave/runner/rollout_files.h"
#include "conclave/semaphore/entries.h"
#include "conclave/session/store_calls.h"

namespace conclave::cli {
namespace {

std::optional<std::string> inherited(const std::string& name) {
  const char* value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe)
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

Result<RunAccess> run_of_environment() {
  return RunAccess::from(inherited);
}

// Empty: the permit is not pinned.
std::string pinned_file() {
  return inherited(kCheckpointFileVariable).value_or("");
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

int put_pinned(const Arguments& arguments, const RunAccess& run, std::string bytes) {
  if (Result<void> good = semaphore::check_checkpoint(bytes); !good) return fail(good.error());
  const Result<void> written = runner::write_pinned_checkpoint(pinned_file(), bytes);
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

Result<std::string> bytes_to_put(const Arguments& arguments) {
  if (arguments.operands.empty()) return all_of_standard_input();
  return arguments.operands.front();
}

// The host of a rollout keeps its checkpoint on its own disk alone.
int get_of_rollout(const std::string& file) {
  if (Result<void> held = runner::check_rollout_under_way(file); !held) return fail(held.error());
  const auto bytes = runner::read_pinned_checkpoint(file);
  return bytes ? print(bytes->value_or("")) : fail(bytes.error());
}

int put_of_rollout(const Arguments& arguments, const std::string& file) {
  const Result<std::string> bytes = bytes_to_put(arguments);
  if (!bytes) return fail(bytes.error());
  Result<void> done = semaphore::check_checkpoint(*bytes);
  if (done) done = runner::check_rollout_under_way(file);
  if (done) done = runner::write_pinned_checkpoint(file, *bytes);
  return done ? 0 : fail(done.error());
}

}  // namespace

int run_checkpoint_get(const Invocation& invocation) {
  if (runner::is_rollout_checkpoint(pinned_file())) return get_of_rollout(pinned_file());
  const auto run = run_of_environment();
  if (!run) return fail(run.error());
  if (const std::string file = pinned_file(); !file.empty()) {
    const auto bytes = runner::read_pinned_checkpoint(file);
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
  if (runner::is_rollout_checkpoint(pinned_file())) return put_of_rollout(arguments, pinned_file());
  const auto run = run_of_environment();
  if (!run) return fail(run.error());
  Result<std::string> bytes = bytes_to_put(arguments);
  if (!bytes) return fail(bytes.error());
  if (!pinned_file().empty()) return put_pinned(arguments, *run, *std::move(bytes));
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto written =
      semaphore::write_checkpoint(txn_of(*client, *run), checkpoint_key(*run), *std::move(bytes),
                                  arguments.duration("command-timeout"));
  if (!written) return fail_to_reach(written.error(), *run);
  return 0;
}

}  // namespace conclave::cli
