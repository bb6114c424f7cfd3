#include "conclave/semaphore/limit.h"

#include <algorithm>

#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"

namespace conclave {
namespace {

// Small enough that a percentage times a fleet size cannot overflow.
constexpr std::int64_t kLargest = 1'000'000'000;

Error wrong(std::string_view field, const std::string& what) {
  return {Errc::invalid_argument, std::string(field) + " " + what};
}

Result<void> check_share(std::string_view field, const Share& share, std::int64_t fleet) {
  const std::int64_t most = share.percent ? 100 : kLargest;
  if (share.value < 1 || share.value > most) {
    return wrong(field, formatted("must be from 1 to {}{}, not {}", most, share.percent ? "%" : "",
                                  share.text()));
  }
  if (share.percent && fleet == 0) {
    return wrong(field, share.text() + " needs --fleet, which says how many 100% are");
  }
  return {};
}

}  // namespace

Result<Share> Share::parse(std::string_view field, std::string_view text) {
  const bool percent = text.ends_with('%');
  if (percent) text.remove_suffix(1);
  const std::optional<std::int64_t> value = parse_integer<std::int64_t>(text);
  if (!value) return wrong(field, "must be a number or a percentage, as in 3 or 10%");
  return Share{*value, percent};
}

std::string Share::text() const {
  return std::to_string(value) + (percent ? "%" : "");
}

std::int64_t Share::of(std::int64_t fleet) const {
  return percent ? std::max<std::int64_t>(1, value * fleet / 100) : value;
}

Result<void> SemaphoreLimit::check() const {
  if (fleet < 0 || fleet > kLargest) {
    return wrong("fleet", formatted("must be from 0 to {}", kLargest));
  }
  if (failure_budget < 0 || failure_budget > kLargest) {
    return wrong("failure budget", formatted("must be from 0 to {}", kLargest));
  }
  if (Result<void> good = check_share("limit", total, fleet); !good) return good;
  if (zone) return check_share("zone limit", *zone, fleet);
  return {};
}

std::optional<std::int64_t> SemaphoreLimit::zone_weight() const {
  if (!zone) return std::nullopt;
  return zone->of(fleet);
}

std::string SemaphoreLimit::text() const {
  const auto with_share = [this](const Share& share) {
    std::string text = std::to_string(share.of(fleet));
    if (share.percent) text += formatted(" ({} of {})", share.text(), fleet);
    return text;
  };
  std::string text = with_share(total);
  if (zone) text += ", " + with_share(*zone) + " in each zone";
  if (failure_budget == 1) text += ", until 1 has failed";
  if (failure_budget > 1) text += formatted(", until {} have failed", failure_budget);
  return text;
}

}  // namespace conclave
