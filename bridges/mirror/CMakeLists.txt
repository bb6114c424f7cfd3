conclave_room(mirror
  SOURCES directory_target.cc
  DEPENDS base session)
