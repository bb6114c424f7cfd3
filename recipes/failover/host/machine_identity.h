#pragma once

#include "conclave/base/os/host_identity.h"

namespace conclave::election {
using conclave::MachineIdentity;
}  // namespace conclave::election
