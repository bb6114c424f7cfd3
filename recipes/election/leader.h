#pragma once

#include <cstdint>
#include <string>

#include "conclave/session/fence.h"
#include "conclave/store/types.h"

namespace conclave {

struct Leader {
  std::string key;
  std::string value;
  Fence fence;
  LeaseId lease = 0;
  std::int64_t mod_revision = 0;  // the revision at which the leader last wrote `value`

  friend bool operator==(const Leader&, const Leader&) = default;
};

}  // namespace conclave
