# A batch of their own, so that a change elsewhere does not compile Beast.
conclave_batch(health conclave_runner_health health/grpc_probe.cc health/health_check.cc health/http_probe.cc
  health/probe.cc health/probe_connection.cc)
conclave_batch(rollout_host conclave_runner_rollout rollout_files.cc rollout_run.cc)
conclave_batch(hooks conclave_runner_hooks hooks/guarded_hooks.cc hooks/demotion_socket.cc hooks/hook_guardian.cc
  hooks/candidacy.cc hooks/candidacy_end.cc hooks/hook_machine.cc hooks/priority_source.cc)
conclave_batch(policies conclave_runner_policies policies/election.cc policies/election_setup.cc
  policies/election_wait.cc policies/lock.cc policies/once.cc policies/once_text.cc policies/registration.cc
  health/check_options.cc)
conclave_batch(supervisor conclave_runner_supervisor guardian/repeated_command.cc supervisor/queue_text.cc
  supervisor/signals.cc supervisor/supervisor.cc supervisor/wait_machine.cc)
conclave_room(runner
  SOURCES guardian/command_start.cc guardian/deadline.cc guardian/guarded_command.cc
          guardian/guardian.cc guardian/message.cc guardian/notice.cc guardian/process_tree.cc guardian/terminal.cc
          pin_directory.cc pin_machine.cc pinned_permit.cc pinned_run.cc run_end.cc ${health} ${hooks} ${rollout_host}
          ${policies} ${supervisor}
  DEPENDS base api store client machine session lock election once semaphore rollout registry tls
  LIBRARIES PkgConfig::NGHTTP2)
conclave_optimize_lightly(conclave_runner)
