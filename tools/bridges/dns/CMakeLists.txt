conclave_room(dns
  SOURCES bridge.cc host_addresses.cc server.cc service_records.cc zone.cc
  DEPENDS base registry http
  LIBRARIES PkgConfig::LDNS)
conclave_optimize_lightly(conclave_dns)
