conclave_room(store
  SOURCES guests.cc types.cc
  DEPENDS base
  PUBLIC_HEADERS executor.h store.h types.h)
