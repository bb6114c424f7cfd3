conclave_test(cache_test
  SOURCES key_view_test.cc
  LINKS conclave_cache
  LABELS core quick)
