conclave_test(shards_test
  SOURCES assignment_test.cc share_test.cc
  LINKS conclave_shards
  LABELS core quick)
