#include "conclave/registry/own_origin.h"

namespace conclave::registry {

// The real function asks the operating system, and a seed must give the same run on every machine.
Origin own_origin(const Instance& /*instance*/) {
  return {};
}

}  // namespace conclave::registry
