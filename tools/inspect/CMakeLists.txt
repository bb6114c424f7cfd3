conclave_room(inspect
  SOURCES cluster_reading.cc grants.cc key_ranges.cc member_link.cc
  DEPENDS base api client machine session tls)
conclave_optimize_lightly(conclave_inspect)
