#pragma once

#include "conclave/transport/reception.h"

namespace conclave::transport {

// Answers the calls of Describe and FetchSnapshot, one after the other.
void await_unary_calls(Reception& reception);

}  // namespace conclave::transport
