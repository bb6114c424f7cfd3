conclave_test(election_test
  SOURCES election_test.cc leader_cache_machine_test.cc leader_cache_test.cc observer_machine_test.cc
  LINKS conclave_plain_election conclave_lock conclave_test_local_store
  LABELS core quick)
