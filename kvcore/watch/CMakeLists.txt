conclave_room(watch SOURCES long_revisions.cc progress.cc response_cache.cc streams.cc DEPENDS base api mvcc)
