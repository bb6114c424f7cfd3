#include "conclave/rollout/plan/windows.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <optional>
#include <ranges>
#include <span>

#include <absl/time/civil_time.h>
#include <absl/time/time.h>

#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/text.h"
#include "conclave/rollout/plan/time_zones.h"

namespace conclave::rollout {
namespace {

constexpr int kMinutesOfDay = 24 * 60;
constexpr int kDaysToFindOpening = 800;
constexpr int kDaysToFindClosing = 8;
constexpr std::size_t kWindowTextMax = 256;
// The names are in the order of absl::Weekday.
constexpr std::array<std::string_view, 7> kWeekdayNames{
    "monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"};
constexpr std::array<std::string_view, 11> kWeekNames{
    "first", "second", "third", "fourth", "fifth", "last", "1st", "2nd", "3rd", "4th", "5th"};
constexpr std::size_t kLastWeek = 5;

}  // namespace

struct Window {
  std::bitset<7> weekdays;
  std::bitset<6> weeks;  // The weeks of the month. If none is set, the window opens every week.
  int from_minute = 0;
  int to_minute = kMinutesOfDay;  // A value above kMinutesOfDay is on the next day.
  absl::TimeZone zone = absl::UTCTimeZone();
  bool names_zone = false;
  std::vector<std::pair<absl::Time, absl::Time>> blackouts;  // Half-open intervals: [begin, end).

  bool opens_on(absl::CivilDay day) const {
    if (!weekdays[static_cast<std::size_t>(absl::GetWeekday(day))]) return false;
    return weeks.none() || weeks[static_cast<std::size_t>(day.day() - 1) / 7] ||
           (weeks[kLastWeek] && (day + 7).month() != day.month());
  }
  bool covers(absl::Time time) const {
    const absl::CivilMinute shown = absl::ToCivilMinute(time, zone);
    const absl::CivilDay day(shown);
    const int minute = shown.hour() * 60 + shown.minute();
    return (minute >= from_minute && minute < to_minute && opens_on(day)) ||
           (minute + kMinutesOfDay < to_minute && opens_on(day - 1));
  }
  bool is_open(absl::Time time) const {
    return covers(time) && std::ranges::none_of(blackouts, [time](const auto& blackout) {
             return time >= blackout.first && time < blackout.second;
           });
  }
  // Returns the next instant at which the window may open or close.
  absl::Time edge_after(absl::Time time) const {
    absl::Time next = absl::InfiniteFuture();
    const auto add = [&](absl::Time edge) { next = edge > time ? std::min(next, edge) : next; };
    for (const auto& [begin, end] : blackouts) {
      if (time >= begin && time < end) return end;
      add(begin);
    }
    const absl::CivilDay today = absl::ToCivilDay(time, zone);
    for (const int minute : {from_minute, to_minute % kMinutesOfDay}) {
      for (int day = -1; day <= 2; ++day) {
        // Daylight saving time may skip this minute, or repeat it.
        const absl::TimeZone::TimeInfo shown = zone.At(absl::CivilMinute(today + day) + minute);
        for (const absl::Time edge : {shown.pre, shown.trans, shown.post}) add(edge);
      }
    }
    return next;
  }
};

struct Blackout {
  absl::CivilDay first;
  absl::CivilDay last;
  std::optional<absl::TimeZone> zone;
};

namespace {

std::vector<std::string_view> chunks_of(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> chunks;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(separators), text.size());
    if (end > 0) chunks.push_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return chunks;
}

// Replaces typographic dashes, which editors insert, with "-", and removes blanks around a dash.
std::string with_plain_dashes(std::string text) {
  for (const std::string_view other : {"\u2013", "\u2014", " -", "- "}) {
    for (std::size_t at = text.find(other); at != std::string::npos; at = text.find(other)) {
      text.replace(at, other.size(), "-");
    }
  }
  return text;
}

std::optional<int> small_number(std::string_view digits, std::size_t fewest, std::size_t most) {
  if (digits.size() < fewest || digits.size() > most) return std::nullopt;
  return parse_integer<std::uint16_t>(digits);
}

std::optional<int> minute_of(std::string_view text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const std::optional<int> hour = small_number(text.substr(0, colon), 1, 2);
  const std::optional<int> minute = small_number(text.substr(colon + 1), 2, 2);
  if (!hour || !minute || *minute > 59 || *hour * 60 + *minute > kMinutesOfDay) return std::nullopt;
  return *hour * 60 + *minute;
}

std::optional<std::size_t> weekday_of(std::string_view word) {
  for (std::size_t day = 0; day < kWeekdayNames.size(); ++day) {
    if (word.size() >= 3 && kWeekdayNames[day].starts_with(word)) return day;
  }
  return std::nullopt;
}

bool names_local_zone(std::string_view text) {
  const std::string lower = lower_cased(trimmed(text));
  return lower.ends_with("local") || lower.ends_with("localtime");
}

Result<void, std::string> read_days(std::span<const std::string_view> words, Window& window) {
  for (const std::string_view given : words) {
    const std::string word = lower_cased(given);
    const auto week =
        static_cast<std::size_t>(std::ranges::find(kWeekNames, word) - kWeekNames.begin());
    if (week < kWeekNames.size()) {
      if (window.weekdays.any()) return std::string(given) + " must come before all days";
      window.weeks.set(week % (kLastWeek + 1));
      continue;
    }
    const std::string range = word == "daily" ? "mon-sun" : word;
    const std::size_t dash = range.find('-');
    const std::optional<std::size_t> first = weekday_of(range.substr(0, dash));
    const std::optional<std::size_t> last =
        dash == std::string::npos ? first : weekday_of(range.substr(dash + 1));
    if (!first || !last) {
      return std::string(given) + " names no days, as Mon-Thu, Sat,Sun, second Tue or daily do";
    }
    for (std::size_t day = *first; day != *last; day = (day + 1) % 7) window.weekdays.set(day);
    window.weekdays.set(*last);
  }
  if (window.weekdays.any()) return {};
  if (window.weeks.any()) return std::string("it needs a day, as in second Tue");
  window.weekdays.set();
  return {};
}

Result<Window, std::string> window_of(const std::string& given, std::string_view local_zone) {
  const std::string text = with_plain_dashes(given);
  const std::vector<std::string_view> words = chunks_of(text, " \t,");
  const auto hours =
      std::ranges::find_if(words, [](std::string_view word) { return word.contains(':'); });
  if (hours == words.end() || words.end() - hours > 2) {
    return std::string("write it as in 'Mon-Thu 02:00-05:00 Europe/Berlin'");
  }
  Window window;
  const Result<void, std::string> days = read_days({words.begin(), hours}, window);
  if (!days) return days.error();
  const std::size_t dash = std::min(hours->find('-'), hours->size() - 1);
  const std::optional<int> from = minute_of(hours->substr(0, dash));
  const std::optional<int> to = minute_of(hours->substr(dash + 1));
  if (!from || !to || *from == kMinutesOfDay) {
    return std::string(*hours) + " is no range of times, as 02:00-05:00 is";
  }
  if (*from == *to) {
    return std::string("it never opens, since it ends when it begins; a day is 00:00-24:00");
  }
  window.from_minute = *from;
  window.to_minute = *to > *from ? *to : *to + kMinutesOfDay;
  if (hours + 1 == words.end()) return window;
  const Result<absl::TimeZone, std::string> zone = zone_of(words.back(), local_zone);
  if (!zone) return zone.error();
  window.zone = *zone;
  window.names_zone = true;
  return window;
}

std::optional<absl::CivilDay> date_of(std::string_view text) {
  // Abseil accepts other date formats too, so require exactly the format YYYY-MM-DD.
  const std::string given(text);
  absl::CivilDay date;
  const bool exists = given.size() == 10 && absl::ParseCivilTime(given, &date);
  return exists && absl::FormatCivilTime(date) == given ? std::optional(date) : std::nullopt;
}

Result<Blackout, std::string> blackout_of(const std::string& text, std::string_view local_zone) {
  const std::string form = "write days that exist, as in 2026-12-24 or 2026-12-24..2027-01-02";
  const std::vector<std::string_view> words = chunks_of(text, " \t");
  if (words.empty() || words.size() > 2) return form;
  const std::size_t dots = words[0].find("..");
  const std::optional<absl::CivilDay> first = date_of(words[0].substr(0, dots));
  const std::optional<absl::CivilDay> last =
      dots == std::string_view::npos ? first : date_of(words[0].substr(dots + 2));
  if (!first || !last) return form;
  if (*last < *first) return std::string("it ends before it begins");
  if (words.size() == 1) return Blackout{*first, *last, std::nullopt};
  const Result<absl::TimeZone, std::string> zone = zone_of(words[1], local_zone);
  if (!zone) return zone.error();
  return Blackout{*first, *last, *zone};
}

template <class Entry, class Read>
Result<void> read_calendar_list(const char* kind, const std::vector<std::string>& texts, Read read,
                                std::string_view local_zone, std::vector<Entry>& entries) {
  entries.reserve(texts.size());
  for (const std::string& text : texts) {
    if (text.size() > kWindowTextMax || text.contains('\n')) {
      return Error{Errc::invalid_argument, std::string("a ") + kind + " is one short line"};
    }
    const Result<Entry, std::string> entry = read(text, local_zone);
    if (!entry) {
      return Error{Errc::invalid_argument,
                   formatted("the {} '{}' is wrong: {}", kind, text, entry.error())};
    }
    entries.push_back(*entry);
  }
  return {};
}

}  // namespace

struct Windows::Calendar {
  std::vector<Window> windows;
  bool always_open = false;
  bool local = false;

  const Window* open_at(absl::Time time) const {
    const auto found = std::ranges::find_if(
        windows, [time](const Window& window) { return window.is_open(time); });
    return found == windows.end() ? nullptr : &*found;
  }

  // Returns when no maintenance window is open any more. The search stops once it passes `limit`.
  absl::Time closing(absl::Time time, absl::Time limit) const {
    while (time < limit) {
      const Window* window = open_at(time);
      if (window == nullptr) break;
      time = window->edge_after(time);
    }
    return time;
  }
  // Returns when a maintenance window next opens, or `limit` if none opens earlier.
  absl::Time opening(absl::Time from, absl::Time limit) const {
    for (const Window& window : windows) {
      absl::Time time = from;
      while (time < limit && !window.is_open(time)) time = window.edge_after(time);
      limit = std::min(limit, time);
    }
    return limit;
  }
};

Result<Windows> Windows::parse(const std::vector<std::string>& windows,
                               const std::vector<std::string>& blackouts,
                               std::string_view local_zone) {
  const auto calendar = std::make_shared<Calendar>();
  std::vector<Blackout> days_off;
  Result<void> read =
      read_calendar_list("window", windows, window_of, local_zone, calendar->windows);
  if (read) read = read_calendar_list("blackout", blackouts, blackout_of, local_zone, days_off);
  if (!read) return read.error();
  if (windows.empty()) calendar->windows.emplace_back().weekdays.set();
  for (Window& window : calendar->windows) {
    window.blackouts.reserve(days_off.size());
    for (const Blackout& days : days_off) {
      const absl::TimeZone zone = days.zone.value_or(window.zone);
      window.blackouts.emplace_back(absl::FromCivil(days.first, zone),
                                    absl::FromCivil(days.last + 1, zone));
    }
  }
  calendar->always_open = windows.empty() && blackouts.empty();
  calendar->local = std::ranges::any_of(windows, names_local_zone) ||
                    std::ranges::any_of(blackouts, names_local_zone);
  return Windows(calendar);
}

std::vector<std::string> Windows::warnings(const std::vector<std::string>& windows,
                                           const std::vector<std::string>& blackouts) {
  std::vector<Window> open;
  std::vector<Blackout> closed;
  if (!read_calendar_list("window", windows, window_of, {}, open) ||
      !read_calendar_list("blackout", blackouts, blackout_of, {}, closed)) {
    return {};
  }
  // A maintenance window that names no time zone is interpreted as UTC. Warn about that default
  // only if this host, or another window or blackout, uses a zone other than UTC.
  const auto is_not_utc = [](const absl::TimeZone& zone) {
    return !has_same_clocks(zone, absl::UTCTimeZone());
  };
  const Result<absl::TimeZone, std::string> own = zone_of("local", {});
  const bool has_other_zone = !own || is_not_utc(*own) ||
                              std::ranges::any_of(open, is_not_utc, &Window::zone) ||
                              std::ranges::any_of(closed, [&](const Blackout& days) {
                                return is_not_utc(days.zone.value_or(absl::UTCTimeZone()));
                              });
  std::vector<std::string> warnings;
  const auto add = [&warnings](const char* kind, const std::string& text, const char* how) {
    warnings.push_back(formatted("the {} '{}' {}", kind, text, how));
  };
  const char* const in_utc = "names no time zone, so it is read in UTC";
  for (const auto& [text, window] : std::views::zip(windows, open)) {
    // A user may mean 9:00-5:00 as office hours, but the window would be open for 20 hours.
    if (window.to_minute > kMinutesOfDay && window.from_minute < 13 * 60)
      add("window", text, "closes on the next day, because its times are read on a 24-hour clock");
    const std::string lower = lower_cased(text);
    if (lower.contains("etc/gmt+") || lower.contains("etc/gmt-"))
      add("window", text, "has a zone of Etc/, where GMT+2 means two hours behind UTC");
    if (window.weeks[kLastWeek] && window.weeks.count() > 1 && !text.contains(','))
      add("window", text, "opens in each week that it names, so 'second last' is second and last");
    if (has_other_zone && !window.names_zone) add("window", text, in_utc);
  }
  for (const auto& [text, days] : std::views::zip(blackouts, closed)) {
    if (has_other_zone && !days.zone && open.empty()) add("blackout", text, in_utc);
  }
  return warnings;
}

Result<void> Windows::check(const std::vector<std::string>& windows,
                            const std::vector<std::string>& blackouts, std::int64_t now_ms) {
  for (const std::string& window :
       windows.empty() ? std::vector<std::string>{"00:00-24:00"} : windows) {
    const Result<Windows> one = parse({window}, blackouts);
    if (!one) return one.error();
    if (const Span span = one->at(now_ms); !span.open && span.until_ms == 0) {
      return Error{Errc::invalid_argument,
                   (windows.empty() ? "the rollout" : "the window '" + window + "'") +
                       " never opens: the blackouts cover it for the next two years"};
    }
  }
  return {};
}

std::vector<std::string> Windows::split(std::string_view list) {
  std::vector<std::string> windows;
  for (const std::string_view part : chunks_of(list, ";")) {
    bool complete = true;
    for (const std::string_view chunk : chunks_of(part, ",")) {
      if (trimmed(chunk).empty()) continue;
      if (complete) {
        windows.emplace_back(trimmed(chunk));
      } else {
        windows.back().append(",").append(trimmed(chunk));
      }
      complete = chunk.contains(':');
    }
  }
  return windows;
}

Windows::Span Windows::at(std::int64_t time_ms) const {
  if (calendar_->always_open) return {};
  const absl::Time now = absl::FromUnixMillis(time_ms);
  const bool open = calendar_->open_at(now) != nullptr;
  const absl::Time limit = now + (open ? kDaysToFindClosing : kDaysToFindOpening) * absl::Hours(24);
  const absl::Time change = open ? calendar_->closing(now, limit) : calendar_->opening(now, limit);
  return {open, change < limit ? absl::ToUnixMillis(change) : 0};
}

bool Windows::is_local() const {
  return calendar_->local;
}

std::string Windows::text(std::int64_t time_ms) const {
  return absl::FormatTime("%a %Y-%m-%d %H:%M %Z", absl::FromUnixMillis(time_ms),
                          calendar_->windows.front().zone);
}

}  // namespace conclave::rollout
