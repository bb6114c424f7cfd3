conclave_room(embedded
  SOURCES server.cc
  DEPENDS base front node
  PUBLIC_HEADERS server.h)
