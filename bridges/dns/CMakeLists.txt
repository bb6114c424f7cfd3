conclave_room(dns
  SOURCES server.cc service_records.cc zone.cc
  DEPENDS base registry
  LIBRARIES PkgConfig::LDNS)
