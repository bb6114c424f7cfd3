conclave_room(fleetlock
  SOURCES bridge.cc
  DEPENDS base store machine session http rollout
  LIBRARIES nlohmann_json::nlohmann_json)
conclave_optimize_barely(conclave_fleetlock)
