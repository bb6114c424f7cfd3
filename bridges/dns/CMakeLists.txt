conclave_room(dns
  SOURCES server.cc zone.cc
  DEPENDS base registry
  LIBRARIES PkgConfig::LDNS)
