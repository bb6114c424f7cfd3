#pragma once

#include "conclave/base/random.h"
#include "conclave/client/core/dialer.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/store/executor.h"

namespace conclave::proxy {

// What all parts of a proxy use to reach the store.
struct Upstream {
  Executor& executor;
  client::Endpoints& endpoints;
  client::Dialer& dialer;
  Random& random;
};

}  // namespace conclave::proxy
