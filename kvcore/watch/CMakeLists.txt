conclave_room(watch SOURCES holdings.cc long_revisions.cc progress.cc streams.cc DEPENDS base api mvcc)
