conclave_room(lock
  SOURCES basic_mutex.cc detached_lock.cc lock_list.cc lock_token.cc multi_mutex.cc mutex.cc shared_mutex.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS basic_mutex.h detached_lock.h lock_list.h multi_mutex.h mutex.h recursive_mutex.h shared_mutex.h)
