conclave_room(machine
  SOURCES blocking_follower.cc prefix_follower.cc range_digest.cc store_timer.cc wait_list.cc
  DEPENDS base store)
conclave_optimize_lightly(conclave_machine)
