# The command in real processes: each program runs against the packaged etcd and against our own server.
function(conclave_command_test name timeout)
  conclave_test(cli_${name}_test ${ARGN} LABELS etcd TIMEOUT ${timeout})
  target_compile_definitions(cli_${name}_test PRIVATE
    CONCLAVE_COMMAND="$<TARGET_FILE:conclave>" CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
  add_dependencies(cli_${name}_test conclave conclaved)
  add_test(NAME cli_${name}_conclaved_test COMMAND cli_${name}_test)
  set_tests_properties(cli_${name}_conclaved_test PROPERTIES TIMEOUT 900 LABELS processes
    ENVIRONMENT "CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>")
endfunction()

conclave_command_test(command 300 SOURCES accounts_test.cc command_test.cc process_test.cc queue_test.cc
  LINKS conclave_base nlohmann_json::nlohmann_json)
conclave_command_test(semaphore 180 SOURCES pinned_test.cc semaphore_test.cc LINKS conclave_base nlohmann_json::nlohmann_json)
# The verbs for clusters, against three members.
conclave_command_test(cluster 300 SOURCES cluster_test.cc LINKS conclave_client nlohmann_json::nlohmann_json)
# Members that die and stores that are away.
conclave_command_test(absence 300 SOURCES absence_test.cc LINKS conclave_base)
# A job that one of many machines runs.
conclave_command_test(once 300 SOURCES once_test.cc LINKS conclave_base)
# Services, and processes that come and go.
conclave_command_test(registry 300 SOURCES registry_test.cc dns_test.cc mirror_test.cc render_test.cc
  LINKS conclave_base PkgConfig::LDNS OpenSSL::Crypto)
# Locks that an operator breaks.
conclave_python_test(lock_break processes break_test.OnConclaved)
conclave_python_test(lock_break_etcd long break_test.OnEtcd)
# Command lines that would hang or mislead.
conclave_python_test(lock_refusals processes lock_refusals_test.Refusals)
# Candidates with hooks, and rollouts.
conclave_python_test(elect_hooks processes elect_test.OnConclaved)
conclave_python_test(elect_hooks_etcd long elect_test.OnEtcd elect_faults_test.FaultsOnEtcd)
conclave_python_test(elect_contract processes elect_contract_test.OnConclaved)
conclave_python_test(elect_contract_etcd long elect_contract_test.OnEtcd)
conclave_python_test(elect_hooks_faults long elect_faults_test.FaultsOnConclaved)
conclave_python_test(elect_failsafe processes elect_failsafe_test.OnConclaved)
conclave_python_test(elect_failsafe_etcd long elect_failsafe_test.OnEtcd)
conclave_python_test(elect_http processes elect_http_test.OnConclaved)
conclave_python_test(elect_alone processes elect_alone_test.OnConclaved)
conclave_python_test(elect_alone_etcd long elect_alone_test.OnEtcd)
conclave_python_test(elect_failover processes elect_failover_test.OnConclaved)
conclave_python_test(elect_failover_slow long elect_failover_test.OnEtcd elect_failover_test.SlowOnConclaved
  elect_failover_test.SlowOnEtcd)
conclave_python_test(rollout_command processes rollout_test.OnConclaved)
conclave_python_test(rollout_units processes rollout_test.Units)
conclave_python_test(rollout_host processes rollout_host_test.OnConclaved rollout_host_test.Output
  rollout_host_test.Surroundings)
conclave_python_test(rollout_host_etcd long rollout_host_test.OnEtcd)
conclave_python_test(rollout_drains processes rollout_drains_test.Drains rollout_drains_test.RebootTimer)
conclave_python_test(rollout_defaults processes rollout_drains_test.Defaults)
conclave_python_test(rollout_election processes rollout_election_test.OnConclaved)
conclave_python_test(rollout_election_etcd long rollout_election_test.OnEtcd)
conclave_python_test(rollout_groups processes rollout_groups_test.Elections rollout_groups_test.Members
  rollout_groups_test.Services)
conclave_python_test(rollout_groups_etcd long rollout_groups_test.ElectionsOnEtcd rollout_groups_test.MembersOnEtcd
  rollout_groups_test.ServicesOnEtcd rollout_groups_test.LargeRegistry)
# LargeRegistry counts calls. A host reads the registry again when its machine's containers change, as other tests' namespaces do.
set_tests_properties(rollout_groups_etcd PROPERTIES RUN_SERIAL ON)
conclave_python_test(rollout_two_plans processes rollout_two_plans_test.OnConclaved)
conclave_python_test(rollout_two_plans_etcd long rollout_two_plans_test.OnEtcd)
conclave_python_test(rollout_machine long rollout_machine_test)
conclave_python_test(rollout_outcome processes rollout_outcome_test.Outcomes rollout_outcome_test.Reports)
conclave_python_test(rollout_status processes rollout_status_test)
conclave_python_test(rollout_plan processes rollout_plan_test.OnConclaved)
conclave_python_test(rollout_command_etcd long rollout_test.OnEtcd rollout_plan_test.OnEtcd)
conclave_python_test(moving processes moving_test.Files moving_test.WithCurrentEtcd)
conclave_python_test(moving_old_etcd long moving_test.WithDebiansEtcd)
conclave_python_test(cli_habits processes habits_test)
conclave_python_test(cli_advice processes advice_test)
conclave_python_test(cli_shared_settings processes shared_settings_test.Jobs shared_settings_test.Elections)
conclave_python_test(cli_ending processes ending_test)
conclave_python_test(cli_terminal processes terminal_test.BesideFlock terminal_test.UnderAServiceManager)
conclave_python_test(cli_terminal_readers processes terminal_test.WithAReader)
conclave_python_test(cli_terminal_ssh_sudo processes terminal_test.WithSshAndSudo)
conclave_python_test(cli_tasks processes tasks_test.OnConclaved tasks_test.Store)
conclave_python_test(cli_tasks_batch processes tasks_batch_test.OnConclaved tasks_batch_test.FewOperations)
conclave_python_test(cli_tasks_etcd long tasks_test.OnEtcd tasks_batch_test.OnEtcd)
conclave_python_test(cli_tasks_faults long tasks_faults_test.OnConclaved tasks_faults_test.OnEtcd)
conclave_python_test(cli_limits processes limits_test)
conclave_python_test(cli_resources processes resources_test)
conclave_python_test(cli_hosts processes hosts_test.OnConclaved)
conclave_python_test(cli_hosts_etcd long hosts_test.OnEtcd)
conclave_python_test(cli_lost_instances processes lost_instances_test.OnConclaved)
conclave_python_test(cli_lost_instances_etcd long lost_instances_test.OnEtcd)
conclave_python_test(cli_age processes age_test)
conclave_python_test(cli_identity processes identity_test.OnConclaved identity_test.SecondCluster)
conclave_python_test(cli_identity_etcd long identity_test.OnEtcd)
conclave_python_test(cli_setup processes setup_test)
conclave_python_test(cli_setup_workstation processes setup_workstation_test.Authority setup_workstation_test.Revoking
  setup_workstation_test.Members setup_workstation_test.Repeating setup_workstation_test.ManyMachines)
conclave_python_test(cli_setup_interrupted long setup_workstation_test.Interrupting)
conclave_python_test(cli_setup_restore long setup_restore_test)
conclave_python_test(cli_setup_force processes setup_force_test)
conclave_python_test(cli_logins processes logins_test.OnConclaved)
conclave_python_test(cli_logins_etcd long logins_test.OnEtcd logins_test.OnCurrentEtcd)
conclave_python_test(cli_rights processes rights_test.OnConclaved)
conclave_python_test(cli_rights_etcd long rights_test.OnEtcd)
conclave_python_test(cli_namespace processes namespace_test.OnConclaved namespace_test.OneHost namespace_test.Members
  namespace_test.Bundles)
conclave_python_test(cli_namespace_etcd long namespace_test.OnEtcd)
