conclave_test(embedded_test
  SOURCES embedded_test.cc
  LINKS conclave_embedded conclave_client conclave_lock
  LABELS quick)
