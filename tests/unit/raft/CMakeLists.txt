conclave_test(raft_test
  SOURCES config_test.cc log_test.cc progress_test.cc election_test.cc replication_test.cc
          read_index_test.cc membership_test.cc offers_test.cc post.cc post_test.cc storage_test.cc
          test_group.cc
  LINKS conclave_raft
  LABELS core quick)
conclave_test(raft_simulation_test
  SOURCES simulation_test.cc simulated_group.cc
  LINKS conclave_raft
  LABELS core sim quick)
