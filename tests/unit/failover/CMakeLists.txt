conclave_test(failover_test
  SOURCES candidate_test.cc pause_machine_test.cc snapshot_reader_test.cc stand_test.cc
          data_loss_test.cc eligibility_test.cc entry_writer_test.cc last_resort_test.cc verdict_test.cc
  LINKS conclave_failover conclave_lock conclave_test_local_store
  LABELS core quick
  APART CandidateTest.InFailsafeMode* Election.StandsOnALasting*)
