#pragma once

#include <memory>

#include "conclave/api/credentials.h"
#include "conclave/front/calls/calls.h"
#include "conclave/front/http/fields.h"

namespace conclave::front {

// The token and certificate name of the client that is opening a call; null if it has neither.
std::unique_ptr<const api::Credentials> credentials_of(const Calls& calls, const Fields& head);

}  // namespace conclave::front
