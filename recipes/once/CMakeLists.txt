conclave_room(once
  SOURCES entries.cc once.cc tick.cc
  DEPENDS base store session lock
  PUBLIC_HEADERS job.h once.h)
conclave_optimize_barely(conclave_once)
