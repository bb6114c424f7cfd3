conclave_room(runner
  SOURCES run_end.cc guardian/connection.cc guardian/deadline.cc guardian/guarded_command.cc
          guardian/guardian.cc guardian/message.cc guardian/notice.cc guardian/process_tree.cc
          guardian/output_pipes.cc guardian/terminal.cc
          health/check_options.cc health/grpc_probe.cc health/hook_report.cc health/monitor.cc
          health/address_check.cc health/http_probe.cc health/probe.cc health/probe_connection.cc health/shell_line.cc
          hooks/candidacy.cc hooks/guarded_hooks.cc
          hooks/hook_file.cc hooks/hook_folders.cc hooks/note_keeper.cc
          hooks/hook_machine.cc hooks/service_health.cc permit/checkpoint.cc
          permit/pin_keeper.cc permit/pinned_host.cc permit/pinned_run.cc permit/semaphore_host.cc
          permit/semaphore_policy.cc permit/settling.cc permit/state_directory.cc
          rollout/drain_machine.cc rollout/drain_survey.cc rollout/election_group.cc rollout/group_survey.cc
          rollout/member_survey.cc rollout/own_address.cc rollout/registry_survey.cc rollout/rollout_host.cc
          rollout/rollout_policy.cc rollout/rollout_run.cc
          policies/election.cc policies/election_checks.cc policies/election_setup.cc
          policies/lock.cc policies/once.cc policies/once_text.cc policies/registration.cc policies/rollout_watch.cc
          tasks/error_pipe.cc tasks/jobs.cc tasks/placeholder.cc tasks/task_policy.cc
          supervisor/queue_text.cc supervisor/retry.cc supervisor/signals.cc supervisor/supervisor.cc
          supervisor/outer_holds.cc supervisor/unreachable_notice.cc supervisor/wait_machine.cc
  DEPENDS base api store client machine session lock failover once semaphore rollout registry tasks tls inspect
  LIBRARIES PkgConfig::NGHTTP2)
conclave_optimize_barely(conclave_runner)

# The script is a separate file, so that ShellCheck checks it.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS rollout/reboot_if_needed.sh)
file(READ rollout/reboot_if_needed.sh script)
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/generated/reboot_if_needed.inc CONTENT "R\"sh(@script@)sh\"" @ONLY)
