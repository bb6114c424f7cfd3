#include "conclave/cli/rollout/plan_flags.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/rollout/hosts_file.h"
#include "conclave/rollout/windows.h"

namespace conclave::cli {
namespace {

constexpr Flag kRolloutPlanFlags[] = {
    {.name = "version",
     .kind = ValueKind::exclusive_name,
     .help = "the version that each host installs once; without a version, the plan never ends"},
    {.name = "fleet",
     .kind = ValueKind::number,
     .help = "number of hosts; the rollout is complete when this many are done or skipped"},
    {.name = "limit",
     .kind = ValueKind::word,
     .help =
         "how many hosts may upgrade at once: a number such as 6, or a share of the fleet such as "
         "10% (in a new plan: 1)"},
    {.name = "zone-limit",
     .kind = ValueKind::word,
     .help = "how many hosts of one zone may upgrade at once; none means no such limit"},
    {.name = "waves",
     .kind = ValueKind::text,
     .help = "the waves, as running totals of hosts, such as 1,25%,100%",
     .is_list = true},
    {.name = "canary",
     .kind = ValueKind::text,
     .help = "hosts that must succeed before any other host starts",
     .is_list = true},
    {.name = "soak",
     .kind = ValueKind::duration,
     .help = "time between the end of one wave and the start of the next"},
    {.name = "failure-budget",
     .kind = ValueKind::number,
     .help = "stop the rollout when N hosts have failed (in a new plan: 1)"},
    {.name = "deadline",
     .kind = ValueKind::duration,
     .help = "a host that holds its permit for longer than this has failed; 0 means no deadline"},
    {.name = "on-overdue",
     .kind = ValueKind::text,
     .help = "what happens to a permit after --deadline: hold or release (in a new plan: hold)"},
    {.name = "window",
     .kind = ValueKind::text,
     .help = "when hosts may begin: '[DAYS] HH:MM-HH:MM [ZONE]'; may be repeated",
     .is_list = true,
     .items_have_commas = true},
    {.name = "blackout",
     .kind = ValueKind::text,
     .help = "days on which no host may start: '2026-12-24[..2027-01-02] [ZONE]'",
     .is_list = true},
    {.name = "keep-up",
     .kind = ValueKind::text,
     .help = "SERVICE=N: admit a host only if N instances of SERVICE stay up without it; may be "
             "repeated",
     .is_list = true},
    {.name = "recheck", .help = "after the soak, the hosts of a wave must pass --until again"},
    {.name = "hosts",
     .kind = ValueKind::path,
     .help = "file that lists the hosts; it replaces --fleet, and other hosts are refused"},
};

constexpr Flag kResetFlags[] = {
    {.name = "reset",
     .help = "do not inherit the safeguards of a version that failures have stopped"}};
constexpr auto kRolloutStartFlags = concatenated(kRolloutPlanFlags, kResetFlags);

// `set` accepts these two flags so that one list of flags serves both `start` and `set`.
constexpr auto kRolloutSetFlags = [] {
  auto flags = std::to_array(kRolloutPlanFlags);
  for (Flag& flag : flags) {
    if (flag.name == "version" || flag.name == "canary") {
      flag.help = "cannot be changed; accepted only with the plan's current value";
    }
  }
  return flags;
}();

// An empty value is more likely a variable that is not set than the wish to do without a window.
Error empty_plan_list(const std::string& flag) {
  return usage_error("--" + flag + " is empty; to do without, say none");
}

// Whether it names days, and whether it names a zone.
std::pair<bool, bool> parts_of_window(std::string_view window) {
  return {window.find(':') > window.find_first_of(" \t"),
          window.find_first_of(" \t", window.rfind(':')) != std::string_view::npos};
}

// The values of --window, which a NUL separates. Each may have several windows, but whoever writes
// 'Mon 02:00-03:00,14:00-15:00 Europe/Berlin' means neither UTC nor every day.
Result<std::vector<std::string>> window_list(std::string_view text) {
  std::vector<std::string> all;
  for (const std::string_view value : items_of(text, '\0')) {
    const std::vector<std::string> windows = rollout::Windows::split(value);
    if (windows.empty()) return empty_plan_list("window");
    const auto differs = [&windows](const std::string& window) {
      return parts_of_window(window) != parts_of_window(windows.front());
    };
    if (std::ranges::any_of(windows, differs)) {
      return usage_error("--window " + go_quoted(std::string(value)) +
                         " is ambiguous: give each window a --window of "
                         "its own, with its days and its zone");
    }
    all.insert(all.end(), windows.begin(), windows.end());
  }
  return all;
}

Result<std::vector<std::string>> plan_list(const Arguments& arguments, const std::string& flag) {
  const std::string text = cleaned_input(ValueKind::word, arguments.text(flag));
  if (text == "none") return std::vector<std::string>();
  Result<std::vector<std::string>> items =
      flag == "window" ? window_list(text) : Result<std::vector<std::string>>(arguments.list(flag));
  if (!items) return items;
  if (items->empty()) return empty_plan_list(flag);
  for (std::string& item : *items) item = cleaned_input(ValueKind::word, item);
  return items;
}

Result<void> take_plan_lists(const Arguments& arguments, rollout::PlanChange& settings) {
  for (const auto& [flag, list] :
       {std::pair("window", &RolloutPlan::windows), std::pair("blackout", &RolloutPlan::blackouts),
        std::pair("canary", &RolloutPlan::canaries)}) {
    if (!arguments.has(flag)) continue;
    Result<std::vector<std::string>> items = plan_list(arguments, flag);
    if (!items) return items.error();
    settings.set(list, *std::move(items));
  }
  if (!arguments.has("waves")) return {};
  const Result<std::vector<std::string>> waves = plan_list(arguments, "waves");
  if (!waves) return waves.error();
  std::vector<Share> sizes;
  sizes.reserve(waves->size());
  for (const std::string& text : *waves) {
    const Result<Share> wave = Share::parse("the wave " + go_quoted(text), text);
    if (!wave) return wave.error();
    sizes.push_back(*wave);
  }
  settings.set(&RolloutPlan::waves, std::move(sizes));
  return {};
}

Result<void> take_plan_limits(const Arguments& arguments, rollout::PlanChange& settings) {
  if (arguments.has("fleet")) settings.set(&RolloutPlan::fleet, arguments.number("fleet"));
  if (arguments.has("failure-budget"))
    settings.set(&RolloutPlan::failure_budget, arguments.number("failure-budget"));
  if (arguments.has("limit")) {
    const Result<Share> limit = Share::parse("limit", arguments.text("limit"));
    if (!limit) return limit.error();
    settings.set(&RolloutPlan::limit, *limit);
  }
  if (arguments.text("zone-limit") == "none") {
    settings.set(&RolloutPlan::zone_limit, std::nullopt);
  } else if (arguments.has("zone-limit")) {
    const Result<Share> limit = Share::parse("zone-limit", arguments.text("zone-limit"));
    if (!limit) return limit.error();
    settings.set(&RolloutPlan::zone_limit, *limit);
  }
  return {};
}

Result<void> take_keep_up(const Arguments& arguments, rollout::PlanChange& settings) {
  if (!arguments.has("keep-up")) return {};
  const Result<std::vector<std::string>> items = plan_list(arguments, "keep-up");
  if (!items) return items.error();
  std::vector<RolloutPlan::KeepUp> services;
  for (const std::string& item : *items) {
    const std::size_t equals = item.rfind('=');
    const std::int64_t instances = parse_number(item.substr(equals + 1)).value_or(0);
    if (equals == std::string::npos || equals == 0 || instances < 1) {
      return usage_error("--keep-up takes SERVICE=N with an N of at least 1, such as web=3, not " +
                         go_quoted(item));
    }
    services.push_back({std::string(trimmed(std::string_view(item).substr(0, equals))), instances});
  }
  settings.set(&RolloutPlan::keep_up, std::move(services));
  return {};
}

Result<void> take_hosts(const Arguments& arguments, rollout::PlanChange& settings,
                        std::vector<std::string>& warnings) {
  if (!arguments.has("hosts")) return {};
  const std::string path = arguments.text("hosts");
  if (path.empty()) return empty_plan_list("hosts");
  std::vector<RolloutPlan::Host> hosts;
  if (path != "none") {
    const Result<std::string> bytes = read_file(path);
    if (!bytes) return usage_error("--hosts: " + bytes.error().message);
    const Result<HostsFile> file = parse_hosts_file(*bytes);
    if (!file) return usage_error(path + ": " + file.error().message);
    hosts = file->hosts;
    for (const std::string& warning : file->warnings)
      warnings.push_back(std::string(path).append(": ").append(warning));
  }
  settings.set(&RolloutPlan::hosts, std::move(hosts));
  return {};
}

}  // namespace

std::span<const Flag> rollout_start_flags() {
  return kRolloutStartFlags;
}

std::span<const Flag> rollout_set_flags() {
  return kRolloutSetFlags;
}

Result<rollout::PlanChange> plan_flags(const Arguments& arguments,
                                       std::vector<std::string>& warnings) {
  rollout::PlanChange settings;
  if (arguments.has("version")) {
    if (arguments.text("version").empty()) {
      return usage_error("--version is empty; leave it out for a standing plan");
    }
    settings.set(&RolloutPlan::version, arguments.text("version"));
  }
  if (arguments.has("soak")) settings.set(&RolloutPlan::soak, arguments.duration("soak"));
  if (arguments.has("deadline"))
    settings.set(&RolloutPlan::deadline, arguments.duration("deadline"));
  if (arguments.has("recheck")) settings.set(&RolloutPlan::recheck, arguments.is_set("recheck"));
  if (arguments.has("on-overdue")) {
    const std::string choice(trimmed(arguments.text("on-overdue")));
    if (choice != "hold" && choice != "release") {
      return usage_error("--on-overdue is hold or release, not " + go_quoted(choice));
    }
    settings.set(&RolloutPlan::release_overdue, choice == "release");
  }
  if (Result<void> taken = take_plan_limits(arguments, settings); !taken) return taken.error();
  if (Result<void> taken = take_plan_lists(arguments, settings); !taken) return taken.error();
  if (Result<void> taken = take_keep_up(arguments, settings); !taken) return taken.error();
  if (Result<void> taken = take_hosts(arguments, settings, warnings); !taken) return taken.error();
  return settings;
}

}  // namespace conclave::cli
