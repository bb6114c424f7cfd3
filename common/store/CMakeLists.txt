conclave_room(store
  SOURCES caller_runs.cc patience.cc reply.cc types.cc
  DEPENDS base
  PUBLIC_HEADERS executor.h store.h types.h)
