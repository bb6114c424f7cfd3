#include "conclave/cli/rollout/plan_flags.h"

#include <algorithm>
#include <functional>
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

Result<std::string> plan_version(const Arguments& arguments, const std::string& flag) {
  if (!arguments.text(flag).empty()) return arguments.text(flag);
  return usage_error("--version is empty; leave it out for a standing plan");
}

Result<bool> plan_releases_overdue(const Arguments& arguments, const std::string& flag) {
  const std::string choice(trimmed(arguments.text(flag)));
  if (choice == "hold" || choice == "release") return choice == "release";
  return usage_error("--on-overdue is hold or release, not " + go_quoted(choice));
}

Result<Share> plan_limit(const Arguments& arguments, const std::string& flag) {
  return Share::parse(flag, arguments.text(flag));
}

Result<std::optional<Share>> plan_zone_limit(const Arguments& arguments, const std::string& flag) {
  if (arguments.text(flag) == "none") return std::optional<Share>();
  const Result<Share> limit = plan_limit(arguments, flag);
  if (!limit) return limit.error();
  return std::optional(*limit);
}

// A list whose items `parse` reads.
template <class Item, Result<Item> (*parse)(const std::string&)>
Result<std::vector<Item>> plan_items(const Arguments& arguments, const std::string& flag) {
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

Result<std::vector<RolloutPlan::Host>> plan_hosts(HostsRemarks& remarks, const Arguments& arguments,
                                                  const std::string& flag) {
  const std::string path = arguments.text(flag);
  if (path.empty()) return empty_plan_list(flag);
  if (path == "none") return std::vector<RolloutPlan::Host>();
  const Result<std::string> bytes = read_file(path);
  if (!bytes) return usage_error("--hosts: " + bytes.error().message);
  const Result<HostsFile> file = parse_hosts_file(*bytes);
  if (!file) return usage_error(path + ": " + file.error().message);
  for (const std::string& warning : file->warnings)
    remarks.warnings.push_back(std::string(path).append(": ").append(warning));
  if (!file->doubt_about_zones.empty()) remarks.doubt = path + ": " + file->doubt_about_zones;
  return file->hosts;
}

}  // namespace

Result<rollout::PlanChange> plan_flags(const Arguments& arguments, HostsRemarks& remarks) {
  rollout::PlanChange settings;
  std::optional<Error> first_error;
  const auto take = [&]<class T>(const char* flag, T RolloutPlan::*term, const auto& read) {
    if (first_error || !arguments.has(flag)) return;
    Result<T> value = std::invoke(read, arguments, flag);
    if (value) return settings.set(term, *std::move(value));
    first_error = value.error();
  };
  take("version", &RolloutPlan::version, plan_version);
  take("soak", &RolloutPlan::soak, &Arguments::duration);
  take("deadline", &RolloutPlan::deadline, &Arguments::duration);
  take("recheck", &RolloutPlan::recheck, &Arguments::is_set);
  take("ignore-groups", &RolloutPlan::ignore_groups, &Arguments::is_set);
  take("on-overdue", &RolloutPlan::release_overdue, plan_releases_overdue);
  take("fleet", &RolloutPlan::fleet, &Arguments::number);
  take("failure-budget", &RolloutPlan::failure_budget, &Arguments::number);
  take("limit", &RolloutPlan::limit, plan_limit);
  take("zone-limit", &RolloutPlan::zone_limit, plan_zone_limit);
  take("window", &RolloutPlan::windows, plan_list);
  take("blackout", &RolloutPlan::blackouts, plan_list);
  take("canary", &RolloutPlan::canaries, plan_list);
  take("waves", &RolloutPlan::waves, plan_items<Share, parse_wave>);
  take("keep-up", &RolloutPlan::keep_up, plan_items<RolloutPlan::KeepUp, parse_keep_up>);
  take("hosts", &RolloutPlan::hosts, std::bind_front(plan_hosts, std::ref(remarks)));
  if (first_error) return *first_error;
  return settings;
}

}  // namespace conclave::cli
