# A batch of their own, so that a change elsewhere does not compile Beast.
conclave_batch(health conclave_runner_health health/grpc_probe.cc health/health_check.cc health/http_probe.cc
  health/probe.cc health/probe_connection.cc)
conclave_batch(hosts conclave_runner_hosts permit/checkpoint.cc permit/drain_machine.cc permit/limit_fields.cc
  permit/pin_keeper.cc permit/pinned_host.cc permit/pinned_run.cc permit/rollout_host.cc permit/rollout_run.cc
  permit/state_directory.cc)
conclave_batch(permits conclave_runner_permits permit/command_permit.cc permit/permit_acquirer.cc
  permit/rollout_policy.cc permit/semaphore_policy.cc permit/settling.cc policies/rollout_watch.cc)
conclave_batch(hooks conclave_runner_hooks hooks/guarded_hooks.cc hooks/demotion_socket.cc hooks/hook_guardian.cc
  hooks/candidacy.cc hooks/hook_folder.cc hooks/hook_machine.cc hooks/service_health.cc)
conclave_batch(policies conclave_runner_policies policies/election.cc policies/election_checks.cc
  policies/election_setup.cc
  policies/election_wait.cc policies/lock.cc policies/once.cc policies/once_text.cc policies/registration.cc
  health/check_options.cc health/shell_line.cc)
conclave_batch(supervisor conclave_runner_supervisor guardian/repeated_command.cc supervisor/queue_text.cc
  supervisor/signals.cc supervisor/supervisor.cc supervisor/wait_machine.cc)
conclave_room(runner
  SOURCES guardian/command_start.cc guardian/connection.cc guardian/deadline.cc guardian/guarded_command.cc
          guardian/guardian.cc guardian/message.cc guardian/notice.cc guardian/process_tree.cc guardian/terminal.cc
          run_end.cc ${health} ${hooks} ${hosts} ${permits} ${policies} ${supervisor}
  DEPENDS base api store client machine session lock election once semaphore rollout registry tls
  LIBRARIES PkgConfig::NGHTTP2)
conclave_optimize_lightly(conclave_runner)
