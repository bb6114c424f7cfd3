conclave_room(watch SOURCES long_revisions.cc progress.cc streams.cc DEPENDS base api mvcc)
