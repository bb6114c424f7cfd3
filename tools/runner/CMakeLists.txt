conclave_room(runner
  SOURCES run_end.cc guardian/connection.cc guardian/deadline.cc guardian/guarded_command.cc
          guardian/guardian.cc guardian/message.cc guardian/notice.cc guardian/process_tree.cc
          guardian/terminal.cc
          health/check_options.cc health/grpc_probe.cc health/hook_report.cc health/monitor.cc
          health/http_probe.cc health/probe.cc health/probe_connection.cc health/shell_line.cc
          hooks/candidacy.cc hooks/demotion_socket.cc hooks/guarded_hooks.cc
          hooks/hook_file.cc hooks/hook_folders.cc hooks/note_keeper.cc
          hooks/hook_machine.cc hooks/service_health.cc permit/checkpoint.cc
          permit/drain_machine.cc permit/drain_survey.cc permit/own_address.cc permit/pin_keeper.cc
          permit/pinned_host.cc permit/pinned_run.cc permit/rollout_host.cc permit/rollout_policy.cc
          permit/rollout_run.cc permit/semaphore_host.cc permit/semaphore_policy.cc permit/settling.cc
          permit/election_group.cc permit/state_directory.cc
          policies/election.cc policies/election_checks.cc policies/election_setup.cc
          policies/lock.cc policies/once.cc policies/once_text.cc policies/registration.cc policies/rollout_watch.cc
          policies/tasks.cc
          supervisor/queue_text.cc supervisor/retry.cc supervisor/signals.cc supervisor/supervisor.cc
          supervisor/unreachable_notice.cc supervisor/wait_machine.cc
  DEPENDS base api store client machine session lock failover once semaphore rollout registry tasks tls
  LIBRARIES PkgConfig::NGHTTP2)
conclave_optimize_barely(conclave_runner)
