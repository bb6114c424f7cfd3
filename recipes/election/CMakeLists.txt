conclave_room(plain_election
  SOURCES election.cc observer.cc observer_core.cc observer_machine.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS election.h failover_types.h leader.h)
conclave_optimize_lightly(conclave_plain_election)
