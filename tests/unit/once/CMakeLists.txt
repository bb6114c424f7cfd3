conclave_test(once_test
  SOURCES once_test.cc schedule_test.cc tick_test.cc
  LINKS conclave_once conclave_client conclave_test_model
  LABELS core quick
  APART Once.AStandbyLeavesAtItsDeadline)
