conclave_test(lmdb_test
  SOURCES defragment_test.cc page_check_test.cc storage_contract_test.cc store_test.cc
  LINKS conclave_lmdb conclave_test_support
  LABELS core quick
  APART StoreTest.AMapThatCannotGrow*)
conclave_test(lmdb_power_cut_test
  SOURCES power_cut_test.cc
  LINKS conclave_lmdb conclave_test_support conclave_disk_recorder
  LABELS core quick)
