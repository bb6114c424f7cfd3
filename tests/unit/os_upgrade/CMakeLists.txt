conclave_test(os_upgrade_test
  SOURCES fleet_test.cc verdict_test.cc
  LINKS conclave_os_upgrade conclave_rollout)
