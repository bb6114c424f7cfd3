// A program that links this file runs each CONCLAVE_COSTLY_CHECK.
#include "conclave/base/costly_check.h"

namespace {

[[maybe_unused]] const bool kAreOn = conclave::costly_checks_are_on = true;

}  // namespace
