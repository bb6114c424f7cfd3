conclave_room(semaphore
  SOURCES admission.cc admitter.cc batch.cc cache_keeper.cc entries.cc holder_table.cc limit.cc
          own_keys.cc permit.cc permit_keeper.cc permit_machine.cc permit_requests.cc permit_watches.cc
          semaphore.cc semaphore_operator.cc semaphore_state.cc shortcuts.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS limit.h permit.h semaphore.h semaphore_state.h)
conclave_optimize_lightly(conclave_semaphore)
