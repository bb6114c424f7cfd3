conclave_test(machine_test
  SOURCES driver_test.cc mirror_test.cc
  LINKS conclave_machine conclave_test_model
  LABELS core)
