conclave_room(runner
  SOURCES guardian/command_start.cc guardian/deadline.cc guardian/guarded_command.cc
          guardian/guardian.cc guardian/message.cc guardian/notice.cc guardian/process_tree.cc guardian/terminal.cc
          pin_directory.cc pin_machine.cc pinned_permit.cc pinned_run.cc run_end.cc
  DEPENDS base store machine session lock semaphore)
conclave_optimize_lightly(conclave_runner)
