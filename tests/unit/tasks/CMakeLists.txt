conclave_test(tasks_test
  SOURCES batch_test.cc end_machine_test.cc queue_test.cc restraint_test.cc worker_test.cc
  LINKS conclave_tasks conclave_test_local_store
  LABELS core quick)
