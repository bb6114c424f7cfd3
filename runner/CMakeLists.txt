conclave_room(runner
  SOURCES guardian/command_start.cc guardian/deadline.cc guardian/guarded_command.cc
          guardian/guardian.cc guardian/message.cc guardian/notice.cc guardian/process_tree.cc guardian/terminal.cc
  DEPENDS base)
conclave_optimize_lightly(conclave_runner)
