conclave_test(lock_test
  SOURCES lasting_test.cc monitor_test.cc mutex_test.cc recursive_mutex_test.cc
  LINKS conclave_lock conclave_test_local_store
  LABELS core quick
  APART Mutex.TellsWhoWaitsForWhom LastingSession.* Monitoring.Jeopardy*)
