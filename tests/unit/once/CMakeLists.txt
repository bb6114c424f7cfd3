conclave_test(once_test
  SOURCES once_test.cc tick_test.cc
  LINKS conclave_once conclave_test_local_store
  LABELS core quick
  APART Once.AStandbyLeavesAtItsDeadline)
