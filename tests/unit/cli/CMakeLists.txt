conclave_test(cli_test
  SOURCES account_requests_test.cc arguments_test.cc cluster_printer_test.cc hash_agreement_test.cc
          hosts_file_test.cc input_rules_test.cc member_requests_test.cc once_text_test.cc printer_test.cc
          registry_text_test.cc secrets_test.cc semaphore_flags_test.cc semaphore_text_test.cc snapshot_file_test.cc
          text_test.cc txn_script_test.cc install_plan_test.cc habits_test.cc database_flag_test.cc
          batch_progress_test.cc election_text_test.cc
  LINKS conclave_cli)
