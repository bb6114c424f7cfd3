conclave_test(lock_test
  SOURCES mutex_test.cc
  LINKS conclave_lock conclave_client conclave_test_model
  LABELS core quick
  APART Mutex.TellsWhoWaitsForWhom)
