conclave_test(machine_test
  SOURCES driver_test.cc prefix_follower_test.cc
  LINKS conclave_machine conclave_test_model
  LABELS core quick)
