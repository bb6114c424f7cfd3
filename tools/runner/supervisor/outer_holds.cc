#include "conclave/runner/supervisor/outer_holds.h"

#include <cstdlib>
#include <utility>

namespace conclave::runner {
namespace {

// Lists the locks and permits under which a command runs, each as the last part of its key.
constexpr const char* kOuterHoldsVariable = "CONCLAVE_OUTER_HOLDS";

std::string outer_holds() {
  const char* const holds = ::secure_getenv(kOuterHoldsVariable);
  return holds != nullptr ? holds : "";
}

// Identifies a lock or permit by its key's last part, which is the same in all of its keys.
std::string hold_of(const std::string& key) {
  return key.substr(key.rfind('/')) + ";";
}

}  // namespace

bool has_outer_holds() {
  return !outer_holds().empty();
}

bool is_outer_hold(const std::string& key) {
  return outer_holds().contains(hold_of(key));
}

void pass_on_holds(const SupervisorOptions& options, const std::vector<std::string>& keys,
                   Variables& variables) {
  // A process that is left running outlives these locks, so waiting for them is no deadlock.
  if (options.guard.leave_running) return;
  std::string holds = outer_holds();
  for (const std::string& key : keys) holds += hold_of(key);
  variables.emplace_back(kOuterHoldsVariable, std::move(holds));
}

Error outer_hold_error(const std::string& what) {
  return {Errc::refused, "this command runs under " + what +
                             ", and would wait for itself; do not take it twice, or give "
                             "--timeout if this command is detached from the holder"};
}

}  // namespace conclave::runner
