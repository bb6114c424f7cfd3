conclave_test(lease_test
  SOURCES lessor_test.cc
  LINKS conclave_lease
  LABELS core quick)
