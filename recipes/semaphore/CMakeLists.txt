conclave_room(semaphore
  SOURCES admission.cc entries.cc limit.cc permit.cc permit_machine.cc permit_requests.cc
          semaphore.cc semaphore_operator.cc semaphore_state.cc permit_keeper.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS limit.h permit.h semaphore.h semaphore_state.h)
conclave_optimize_lightly(conclave_semaphore)
