#pragma once

#include <optional>
#include <string_view>

#include "conclave/api/errors.h"
#include "conclave/base/error.h"

// For a proxy, which has to know exactly how the store has refused a call.
namespace conclave::client {

// Returns the refusal that has exactly this text, or nullopt for any other text.
inline std::optional<api::Refusal> refusal_with_text(std::string_view text) {
  for (int number = 0; number <= static_cast<int>(api::kLastRefusal); ++number) {
    const auto refusal = static_cast<api::Refusal>(number);
    if (api::text_of(refusal).text == text) return refusal;
  }
  return std::nullopt;
}

// Whether the request may succeed with a new token, as with Fate::token_rejected.
inline bool is_token_rejected(const Error& error) {
  return error.reason == ErrorReason::token_invalid ||
         error.reason == ErrorReason::token_outdated || error.reason == ErrorReason::login_required;
}

}  // namespace conclave::client
