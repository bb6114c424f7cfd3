# The guardian's tests fork, so no test of this program may leave a thread behind.
conclave_test(runner_test SOURCES candidacy_end_test.cc deadline_test.cc guardian_test.cc hook_machine_test.cc
  election_group_test.cc hook_file_test.cc hook_report_test.cc
  message_test.cc state_directory_test.cc rollout_host_test.cc rollout_run_test.cc run_end_test.cc
  pin_keeper_test.cc placeholder_test.cc registry_survey_test.cc service_health_test.cc supervisor_test.cc
  LINKS conclave_runner conclave_test_local_store)
conclave_test(probe_test SOURCES address_check_test.cc probe_test.cc LINKS conclave_runner conclave_http gRPC::grpc++)
