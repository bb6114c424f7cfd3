#include "conclave/lock/lock_config.h"

#include "conclave/session/queue.h"

namespace conclave::locks {

session::TurnConfig lock_config(const std::vector<std::string>& names, const std::string& label,
                                bool shared) {
  session::TurnConfig config;
  if (!names.empty()) {
    config.name = names.front();
    config.also.assign(names.begin() + 1, names.end());
  }
  config.kind = "lock";
  config.shared = shared;
  HolderInfo info = HolderInfo::of_this_process(label);
  info.shared = shared;
  if (!config.also.empty()) info.names = config.names();
  config.value = info.encode();
  return config;
}

}  // namespace conclave::locks
