conclave_room(catalog
  SOURCES bridge.cc catalog.cc entries.cc query.cc
  DEPENDS base http registry
  LIBRARIES nlohmann_json::nlohmann_json)
