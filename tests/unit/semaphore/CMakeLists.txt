conclave_test(semaphore_test
  SOURCES admission_test.cc entries_test.cc permit_machine_test.cc permit_test.cc semaphore_test.cc
          run_end_test.cc transient_test.cc trouble_test.cc
  LINKS conclave_semaphore conclave_lock conclave_test_local_store
  LABELS core quick
  APART SemaphoreTest.SimultaneousTries* SemaphoreTest.ATryPassesADeadWaiter* SemaphoreTest.WaitsGoOn*)
