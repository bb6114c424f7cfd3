#include "conclave/cli/rollout/plan_flags.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/format/text.h"
#include "conclave/rollout/plan/windows.h"

namespace conclave::cli {
namespace {

// An empty value probably comes from an unset shell variable, so it must not clear the setting.
Error empty_plan_list(FlagId flag) {
  return usage_error(dashed(flag) + " is empty; to do without, say none");
}

// Returns whether the window names days, and whether it names a time zone.
std::pair<bool, bool> parts_of_window(std::string_view window) {
  return {window.find(':') > window.find_first_of(" \t"),
          window.find_first_of(" \t", window.rfind(':')) != std::string_view::npos};
}

// A --window value may list several windows, but all must have the same form. In 'Mon
// 02:00-03:00,14:00-15:00 Europe/Berlin', the user means neither UTC nor every day.
Result<std::vector<std::string>> plan_windows(const Arguments& arguments, RepeatedFlag flag) {
  const std::string text =
      cleaned_input(ValueKind::word, joined(arguments.get(flag), std::string_view("\0", 1)));
  std::vector<std::string> all;
  if (text == "none") return all;
  for (const std::string_view value : items_of(text, '\0')) {
    const std::vector<std::string> windows = rollout::Windows::split(value);
    if (windows.empty()) return empty_plan_list(flag);
    const auto differs = [&windows](const std::string& window) {
      return parts_of_window(window) != parts_of_window(windows.front());
    };
    if (std::ranges::any_of(windows, differs)) {
      return usage_error("--window " + go_quoted(std::string(value)) +
                         " is ambiguous: give each window a --window of "
                         "its own, with its days and its zone");
    }
    for (const std::string& window : windows) all.push_back(cleaned_input(ValueKind::word, window));
  }
  return all;
}

Result<std::vector<std::string>> plan_list(const Arguments& arguments, ListFlag flag) {
  if (cleaned_input(ValueKind::word, arguments.get(flag)) == "none")
    return std::vector<std::string>();
  std::vector<std::string> items = arguments.list(flag);
  if (items.empty()) return empty_plan_list(flag);
  for (std::string& item : items) item = cleaned_input(ValueKind::word, item);
  return items;
}

Result<std::string> plan_version(const Arguments& arguments, TextFlag flag) {
  if (!arguments.get(flag).empty()) return arguments.get(flag);
  return usage_error("--version is empty; leave it out for a standing plan");
}

Result<bool> plan_releases_overdue(const Arguments& arguments, TextFlag flag) {
  const std::string choice(trimmed(arguments.get(flag)));
  if (choice == "hold" || choice == "release") return choice == "release";
  return usage_error("--on-overdue is hold or release, not " + go_quoted(choice));
}

Result<Share> plan_limit(const Arguments& arguments, TextFlag flag) {
  return Share::parse(std::string(flag.name), arguments.get(flag));
}

Result<std::optional<Share>> plan_zone_limit(const Arguments& arguments, TextFlag flag) {
  if (arguments.get(flag) == "none") return std::optional<Share>();
  const Result<Share> limit = plan_limit(arguments, flag);
  if (!limit) return limit.error();
  return std::optional(*limit);
}

template <class Item, Result<Item> (*parse)(const std::string&)>
Result<std::vector<Item>> plan_items(const Arguments& arguments, ListFlag flag) {
  const Result<std::vector<std::string>> texts = plan_list(arguments, flag);
  if (!texts) return texts.error();
  std::vector<Item> items;
  for (const std::string& text : *texts) {
    const Result<Item> item = parse(text);
    if (!item) return item.error();
    items.push_back(*item);
  }
  return items;
}

Result<Share> parse_wave(const std::string& text) {
  return Share::parse("the wave " + go_quoted(text), text);
}

Result<RolloutPlan::KeepUp> parse_keep_up(const std::string& text) {
  const std::size_t equals = text.rfind('=');
  const std::int64_t instances = parse_number(text.substr(equals + 1)).value_or(0);
  if (equals == std::string::npos || equals == 0 || instances < 1) {
    return usage_error("--keep-up takes SERVICE=N with an N of at least 1, such as web=3, not " +
                       go_quoted(text));
  }
  return RolloutPlan::KeepUp{std::string(trimmed(text.substr(0, equals))), instances};
}

Result<std::vector<RolloutPlan::Host>> plan_hosts(HostsFile& listed, const Arguments& arguments,
                                                  TextFlag flag) {
  const std::string path = arguments.get(flag);
  if (path.empty()) return empty_plan_list(flag);
  if (path == "none") return std::vector<RolloutPlan::Host>();
  const Result<std::string> bytes = read_file(path, kHostListBytesMax);
  if (!bytes) return usage_error("--hosts: " + bytes.error().message);
  const Result<HostsFile> file = parse_hosts_file(*bytes);
  if (!file) return usage_error(path + ": " + file.error().message);
  listed = *file;
  for (std::string* remark : {&listed.warning, &listed.doubt_about_zones})
    if (!remark->empty()) remark->insert(0, path + ": ");
  return listed.hosts;
}

}  // namespace

Result<rollout::PlanChange> plan_flags(const Arguments& arguments, HostsFile& listed) {
  rollout::PlanChange settings;
  std::optional<Error> first_error;
  const auto take = [&]<class T>(auto flag, T RolloutPlan::*term, const auto& read) {
    if (first_error || !arguments.has(flag)) return;
    Result<T> value = read(arguments, flag);
    if (value) return settings.set(term, *std::move(value));
    first_error = value.error();
  };
  const auto as_given = [](const Arguments& given, auto flag) { return given.get(flag); };
  take(kPlanVersionFlag, &RolloutPlan::version, plan_version);
  take(kSoakFlag, &RolloutPlan::soak, as_given);
  take(kPlanDeadlineFlag, &RolloutPlan::deadline, as_given);
  take(kRecheckFlag, &RolloutPlan::recheck, as_given);
  take(kIgnoreGroupsFlag, &RolloutPlan::ignore_groups, as_given);
  take(kOnOverdueFlag, &RolloutPlan::release_overdue, plan_releases_overdue);
  take(kPlanFleetFlag, &RolloutPlan::fleet, as_given);
  take(kPlanFailureBudgetFlag, &RolloutPlan::failure_budget, as_given);
  take(kLimitFlag, &RolloutPlan::limit, plan_limit);
  take(kPlanZoneLimitFlag, &RolloutPlan::zone_limit, plan_zone_limit);
  take(kWindowFlag, &RolloutPlan::windows, plan_windows);
  take(kBlackoutFlag, &RolloutPlan::blackouts, plan_list);
  take(kCanaryFlag, &RolloutPlan::canaries, plan_list);
  take(kWavesFlag, &RolloutPlan::waves, plan_items<Share, parse_wave>);
  take(kKeepUpFlag, &RolloutPlan::keep_up, plan_items<RolloutPlan::KeepUp, parse_keep_up>);
  take(kHostsFlag, &RolloutPlan::hosts, std::bind_front(plan_hosts, std::ref(listed)));
  if (first_error) return *first_error;
  return settings;
}

}  // namespace conclave::cli
