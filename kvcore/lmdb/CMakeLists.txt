conclave_room(lmdb
  SOURCES environment.cc handles.cc page_check.cc store.cc
  DEPENDS base mvcc
  LIBRARIES PkgConfig::LMDB)
