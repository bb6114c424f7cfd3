conclave_room(store
  SOURCES types.cc
  DEPENDS base
  PUBLIC_HEADERS executor.h store.h types.h)
