conclave_test(shards_test
  SOURCES assignment_test.cc member_test.cc share_test.cc
  LINKS conclave_shards conclave_test_local_store
  LABELS core quick)
