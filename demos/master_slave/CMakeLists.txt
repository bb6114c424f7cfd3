# The parts that decide, as a library for unit tests: the fence check, the verdict, the story.
conclave_room(master_slave
  SOURCES story.cc verdict.cc
  DEPENDS base play)

conclave_program(master_slave
  SOURCES main.cc director.cc master.cc resource.cc slave.cc
  LINKS conclave_master_slave conclave_play conclave_election conclave_session conclave_client
        conclave_base)
conclave_optimize_barely(conclave_master_slave master_slave)
