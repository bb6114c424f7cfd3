conclave_room(dns
  SOURCES bridge.cc server.cc service_records.cc zone.cc
  DEPENDS base registry http
  LIBRARIES PkgConfig::LDNS)
