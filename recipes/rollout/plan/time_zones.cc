#include "conclave/rollout/plan/time_zones.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <system_error>

#include <absl/time/civil_time.h>
#include <absl/time/clock.h>

#include "conclave/base/text/letter_case.h"

namespace conclave::rollout {
namespace {

// Returns a time in the middle of this year and one at its end, since zones change their rules.
std::array<absl::Time, 2> seasons() {
  const absl::CivilYear year = absl::ToCivilYear(absl::Now(), absl::UTCTimeZone());
  const absl::Time january = absl::FromCivil(year + 1, absl::UTCTimeZone());
  return {january, january - absl::Hours(24 * 182)};
}

// Returns this host's time zone. Abseil silently uses UTC if the zone's file is missing, or if
// TZ is a rule such as "CET-1CEST,M3.5.0,M10.5.0/3" instead of a name. This fails in both cases.
Result<absl::TimeZone, std::string> zone_of_host() {
  const absl::TimeZone zone = absl::LocalTimeZone();
  if (zone != absl::UTCTimeZone()) return zone;
  for (const absl::Time season : seasons()) {
    const std::time_t time = absl::ToTimeT(season);
    std::tm shown{};
    if (::localtime_r(&time, &shown) != nullptr && shown.tm_gmtoff != 0) {
      return std::string("the local time zone cannot be read: let TZ name one, as Europe/Berlin");
    }
  }
  const char* const variable = std::getenv("TZ");  // NOLINT(concurrency-mt-unsafe)
  std::string name = variable != nullptr ? variable : "/etc/localtime";
  std::error_code ignored;
  if (name.ends_with("localtime")) name = std::filesystem::read_symlink("/etc/localtime", ignored);
  const bool is_rule = name.ends_with('0') && !name.contains('/');  // such as "UTC0"
  if (name.size() <= 1 || is_rule || name.ends_with("UTC") || name.ends_with("GMT")) return zone;
  return zone_of(name, "UTC");  // Its error names the missing zone.
}

}  // namespace

// Rejects names that could escape tzdata: `name` comes from the store, and Abseil opens any path.
Result<absl::TimeZone, std::string> zone_of(std::string_view name, std::string_view local_zone) {
  const std::string lower = lower_cased(name);
  if (lower == "local" || lower == "localtime") {
    return local_zone.empty() ? zone_of_host() : zone_of(local_zone, {});
  }
  if (lower == "utc") return absl::UTCTimeZone();
  const bool plain =
      name.front() != '/' &&
      lower.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789/_+-") == std::string::npos;
  absl::TimeZone zone;
  if (plain && absl::LoadTimeZone(std::string(name), &zone)) return zone;
  return "this machine knows no time zone " + std::string(name) +
         " (names such as Europe/Berlin come from the package tzdata; old ones such as CET may "
         "need tzdata-legacy)";
}

std::string local_zone_name() {
  const Result<absl::TimeZone, std::string> own = zone_of_host();
  if (!own) return "";
  // Abseil's name for the zone is the value of TZ, or else the path /etc/localtime.
  std::error_code ignored;
  std::string name = own->name();
  if (name.starts_with('/') || name == "localtime") {
    const std::string path = name.starts_with('/') ? name : "/etc/localtime";
    if (std::filesystem::is_symlink(path, ignored)) {
      name = std::filesystem::read_symlink(path, ignored).string();
    }
    constexpr std::string_view kFolder = "zoneinfo/";
    if (const std::size_t at = name.rfind(kFolder); at != std::string::npos) {
      name.erase(0, at + kFolder.size());
    } else {
      name.clear();
      std::ifstream("/etc/timezone") >> name;
    }
  }
  if (name.empty()) name = "UTC";
  // The name is only a guess, so check that it gives this host's times in winter and in summer.
  const Result<absl::TimeZone, std::string> named = zone_of(name, {});
  return named && has_same_clocks(*named, *own) ? name : "";
}

bool has_same_clocks(const absl::TimeZone& one, const absl::TimeZone& other) {
  return std::ranges::all_of(seasons(),
                             [&](absl::Time time) { return one.At(time).cs == other.At(time).cs; });
}

}  // namespace conclave::rollout
