conclave_room(lmdb
  SOURCES handles.cc lookup.cc page_check.cc store.cc
  DEPENDS base mvcc
  LIBRARIES PkgConfig::LMDB)
