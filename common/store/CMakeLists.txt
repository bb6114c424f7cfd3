conclave_room(store
  SOURCES caller_runs.cc expected_refusal.cc patience.cc reply.cc types.cc
  DEPENDS base
  PUBLIC_HEADERS executor.h monitor.h store.h txn_steps.h types.h)
