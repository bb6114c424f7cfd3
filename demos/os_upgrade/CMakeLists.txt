# The parts that decide, as a library for unit tests: the verdict on the history, the fleet.
conclave_room(os_upgrade
  SOURCES fleet.cc verdict.cc
  DEPENDS store)

conclave_program(os_upgrade
  SOURCES main.cc commands.cc director.cc host.cc witness.cc
  LINKS conclave_os_upgrade conclave_api_gateway conclave_play conclave_client conclave_base)
conclave_optimize_barely(conclave_os_upgrade os_upgrade)
