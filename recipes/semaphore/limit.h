#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave {

// A number, or a percentage of the size of a fleet: "6" or "10%".
struct Share {
  std::int64_t value = 0;
  bool percent = false;

  // `field` names the text in the error (invalid_argument).
  static Result<Share> parse(std::string_view field, std::string_view text);
  std::string text() const;
  // Percentages are rounded down, to 1 at least.
  std::int64_t of(std::int64_t fleet) const;

  friend bool operator==(const Share&, const Share&) = default;
};

// A semaphore's capacity. The store keeps one limit per semaphore, which all its users share.
//
//   // 6 at once, and 1 in each zone
//   SemaphoreLimit limit{.total = {10, true}, .zone = Share{1}, .fleet = 60};
struct SemaphoreLimit {
  Share total{1};               // the sum of the holders' weights
  std::optional<Share> zone{};  // the same for the holders of one zone; nullopt: no cap
  std::int64_t fleet = 0;       // the fleet size; needed only for percentages
  // The number of failed runs at which the semaphore freezes. A run fails if its holder dies,
  // reports a failure or passes its deadline. 0: it never freezes by itself.
  std::int64_t failure_budget = 0;

  // invalid_argument, with the field's name.
  Result<void> check() const;
  std::int64_t total_weight() const { return total.of(fleet); }
  std::optional<std::int64_t> zone_weight() const;
  // For people: "6 (10% of 60), 1 in each zone".
  std::string text() const;

  friend bool operator==(const SemaphoreLimit&, const SemaphoreLimit&) = default;
};

}  // namespace conclave
