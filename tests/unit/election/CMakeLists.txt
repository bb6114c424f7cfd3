conclave_test(election_test
  SOURCES election_test.cc observer_machine_test.cc
  LINKS conclave_plain_election conclave_lock conclave_client conclave_test_model
  LABELS core quick)
