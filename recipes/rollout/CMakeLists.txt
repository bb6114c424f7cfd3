# Abseil comes with gRPC, so the recipe needs no package of its own.
conclave_room(rollout
  SOURCES acquire_machine.cc capacity.cc change.cc drains.cc entries.cc obstacles.cc orders.cc plan.cc
          plan_change.cc rollout.cc rollout_keeper.cc rollout_state.cc snapshot.cc summary.cc
          time_zones.cc waiting.cc windows.cc kept_services.cc groups.cc host_reports.cc
          location.cc service_groups.cc name_finder.cc
  DEPENDS base store machine session semaphore registry
  LIBRARIES absl::time
  PUBLIC_HEADERS plan.h rollout.h rollout_state.h)
conclave_optimize_lightly(conclave_rollout)
