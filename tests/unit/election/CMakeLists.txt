conclave_test(election_test
  SOURCES candidate_test.cc election_test.cc observer_machine_test.cc verdict_test.cc
          machine_identity_test.cc pause_machine_test.cc snapshot_reader_test.cc
  LINKS conclave_election conclave_lock conclave_client conclave_test_model
  LABELS core quick
  APART CandidateTest.InFailsafeMode* Election.StandsOnALasting*)
