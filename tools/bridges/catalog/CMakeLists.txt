conclave_room(catalog
  SOURCES bridge.cc catalog.cc entries.cc query.cc
          agent/agent.cc agent/definitions.cc agent/driver.cc agent/front.cc agent/routes.cc
  DEPENDS base store machine session failover http registry runner
  LIBRARIES OpenSSL::Crypto nlohmann_json::nlohmann_json)
