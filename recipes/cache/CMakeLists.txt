conclave_room(cache
  SOURCES cache_machine.cc key_cache.cc key_view.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS key_cache.h key_view.h)
conclave_optimize_lightly(conclave_cache)
