conclave_test(client_test
  SOURCES caller_test.cc timer_test.cc cluster_check_test.cc dialer_test.cc endpoint_test.cc failure_text_test.cc caller_runs_test.cc loop_test.cc renewer_test.cc tls_files_test.cc settings_check_test.cc txn_batcher_test.cc verdict_test.cc watch_hub_test.cc
          client_monitor_test.cc connections_test.cc endpoint_probe_test.cc environment_test.cc key_namespace_test.cc member_sync_test.cc convert_test.cc
  LINKS conclave_client
  LABELS quick
  APART CallerRuns.AThreadOfLowPriorityRunsNoTask)
