#include <chrono>
#include <string>

#include "conclave/client/client.h"
#include "conclave/os_upgrade/plan.h"
#include "conclave/os_upgrade/report.h"
#include "conclave/os_upgrade/roles.h"
#include "conclave/rollout/rollout.h"

namespace os_upgrade {
namespace {

using conclave::Result;
using conclave::Rollout;
using conclave::RolloutOrder;
using conclave::RolloutState;

// Two hours of each day, from the full hour that lies `hours` ahead.
std::string window_in(int hours) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto first = std::chrono::floor<std::chrono::hours>(now).count() + hours;
  const auto text = [](auto hour) { return std::to_string(100 + hour % 24).substr(1) + ":00"; };
  return "daily " + text(first) + "-" + text(first + 2) + " UTC";
}

Result<void> start(const Rollout& upgrades, const std::string& release) {
  report("starts", release, "with the canary", kCanary, "and waves of 1, 25 % and 100 %");
  return upgrades.order({.kind = RolloutOrder::Kind::start,
                         .plan = {.version = release,
                                  .fleet = kHosts,
                                  .limit = {10, true},
                                  .zone_limit = conclave::Share{1},
                                  .waves = {{1}, {25, true}, {100, true}},
                                  .canaries = {kCanary},
                                  .soak = std::chrono::seconds(1),
                                  .failure_budget = 3,
                                  .deadline = std::chrono::minutes(10),
                                  .windows = {window_in(0)}}});
}

Result<void> move_window(const Rollout& upgrades, int hours) {
  Result<RolloutState> state = upgrades.status();
  if (!state) return state.error();
  state->plan.windows = {window_in(hours)};
  report("sets the window", state->plan.windows.front());
  return upgrades.order({.kind = RolloutOrder::Kind::set, .plan = state->plan});
}

Result<void> show_status(const Rollout& upgrades) {
  const Result<RolloutState> state = upgrades.status();
  if (!state) return state.error();
  report(state->plan.version, "is in wave", state->wave, "with", state->done, "of", kHosts, "done");
  if (!state->obstacles.empty()) report(state->obstacles.front().text);
  return {};
}

Result<void> act(const Rollout& upgrades, const std::string& action) {
  if (action == "status") return show_status(upgrades);
  if (action == "close") return move_window(upgrades, 12);
  if (action == "open") return move_window(upgrades, 0);
  return start(upgrades, action);
}

}  // namespace

int run_operator(const std::string& action, const std::string& endpoint) {
  Result<conclave::Client> client = conclave::Client::connect({.endpoints = {endpoint}});
  const Result<void> done = client ? act(Rollout(*client, kRollout), action) : client.error();
  if (!done) report("error", done.error().message);
  return done ? 0 : 1;
}

}  // namespace os_upgrade
