conclave_room(watch SOURCES holdings.cc progress.cc streams.cc DEPENDS base api mvcc)
