conclave_room(plain_election
  SOURCES election.cc leader_cache.cc leader_cache_machine.cc leader_state.cc observer.cc observer_core.cc
          observer_machine.cc state_removal.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS election.h failover_types.h leader.h leader_cache.h)
conclave_optimize_lightly(conclave_plain_election)
