conclave_test(rollout_test
  SOURCES rollout_test.cc
  LINKS conclave_rollout conclave_test_local_store
  LABELS quick
  APART RolloutTest.ASoakThatAnOlderRelease*)
conclave_test(rollout_location_test SOURCES known_hosts_test.cc location_test.cc name_finder_test.cc other_plans_test.cc LINKS conclave_rollout LABELS quick)
