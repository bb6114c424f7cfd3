#pragma once

#include "conclave/base/check.h"

namespace conclave {

// Test programs and simulations set this before main() begins. Shipped programs leave it false.
inline bool costly_checks_are_on = false;

}  // namespace conclave

// A CONCLAVE_CHECK whose condition takes too long for production, such as a pass over all entries
// after each step. The condition must change nothing, or tests and production would behave
// differently.
#define CONCLAVE_COSTLY_CHECK(condition, message) \
  CONCLAVE_CHECK(!::conclave::costly_checks_are_on || (condition), message)
