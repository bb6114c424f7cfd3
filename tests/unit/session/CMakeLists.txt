# Each names its own kStart, and two their own Phase.
set_source_files_properties(session_machine_test.cc turn_machine_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
conclave_test(session_test
  SOURCES fields_test.cc kept_keys_test.cc key_removal_test.cc queue_test.cc session_machine_test.cc session_test.cc
          turn_machine_test.cc txn_merger_test.cc
  LINKS conclave_session conclave_test_local_store
  LABELS core quick
  APART Session.IsLostByItsOwnClock* KeptKeysTest.*)
