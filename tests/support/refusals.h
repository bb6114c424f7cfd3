#pragma once

#include <optional>

#include "conclave/api/errors.h"

// Tests compare and print the end of a call as an optional refusal: nothing means success.
namespace conclave::test {

inline std::optional<api::Refusal> refusal_in(const api::Reply<void>& reply) {
  return reply ? std::nullopt : std::optional(reply.error());
}

inline api::Reply<void> reply_with(std::optional<api::Refusal> refusal) {
  return refusal ? *refusal : api::Reply<void>();
}

}  // namespace conclave::test
