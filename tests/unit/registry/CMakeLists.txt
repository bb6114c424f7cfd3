conclave_test(registry_test
  SOURCES balancer_test.cc directory_copy_test.cc directory_machine_test.cc directory_state_test.cc entries_test.cc
          health_count_test.cc missing_report_test.cc other_forms_test.cc presence_test.cc
  LINKS conclave_registry conclave_test_local_store
  LABELS core quick)
