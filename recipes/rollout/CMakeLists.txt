conclave_room(rollout
  SOURCES plan.cc rollout.cc rollout_state.cc summary.cc
          location/known_hosts.cc location/location.cc location/name_finder.cc
          orders/orders.cc orders/plan_change.cc
          permit/acquire_machine.cc permit/rollout_keeper.cc permit/waiting.cc
          plan/time_zones.cc plan/windows.cc
          rules/capacity.cc rules/groups.cc rules/needs.cc rules/obstacles.cc rules/other_plans.cc rules/service_groups.cc
          status/kept_services.cc
          stored/change.cc stored/drains.cc stored/entries.cc stored/host_reports.cc stored/snapshot.cc
  DEPENDS base store machine session semaphore registry
  PUBLIC_HEADERS plan.h rollout.h rollout_state.h)
conclave_optimize_lightly(conclave_rollout)
