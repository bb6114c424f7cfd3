conclave_test(wal_test
  SOURCES format_test.cc log_test.cc posix_disk_test.cc
  LINKS conclave_wal conclave_test_support
  LABELS core quick)
conclave_test(wal_power_cut_test
  SOURCES power_cut_test.cc workload.cc
  LINKS conclave_wal conclave_test_support
  LABELS core quick)
