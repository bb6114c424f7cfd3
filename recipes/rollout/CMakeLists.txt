# Abseil comes with gRPC, so the recipe needs no package of its own.
conclave_room(rollout
  SOURCES acquire_machine.cc change.cc entries.cc rollout_keeper.cc obstacles.cc orders.cc plan.cc windows.cc
          plan_change.cc rollout.cc rollout_state.cc rollout_watch.cc time_zones.cc
  DEPENDS base store machine session semaphore
  LIBRARIES absl::time
  PUBLIC_HEADERS plan.h rollout.h rollout_state.h)
conclave_optimize_lightly(conclave_rollout)
