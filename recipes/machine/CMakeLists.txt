conclave_room(machine
  SOURCES mirror.cc wait_list.cc
  DEPENDS base store)
