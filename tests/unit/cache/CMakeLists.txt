conclave_test(cache_test
  SOURCES cache_machine_test.cc key_view_test.cc
  LINKS conclave_cache conclave_test_model
  LABELS core quick)
