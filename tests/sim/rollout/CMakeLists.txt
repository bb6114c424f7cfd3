conclave_use_planted_copies()
set(rollout ${CMAKE_SOURCE_DIR}/recipes/rollout)
set(runner ${CMAKE_SOURCE_DIR}/tools/runner)
conclave_test(rollout_sim_test
  SOURCES frail_fleet.cc new_instance_ids_test.cc rare_orders_test.cc rollout_checker.cc rollout_process.cc
          rollout_sim_test.cc rollout_simulation.cc
          ${rollout}/permit/acquire_machine.cc ${rollout}/stored/change.cc ${rollout}/stored/entries.cc
          ${rollout}/stored/drains.cc ${rollout}/permit/waiting.cc ${rollout}/rules/capacity.cc ${rollout}/stored/snapshot.cc
          ${rollout}/status/kept_services.cc ${rollout}/rules/groups.cc ${rollout}/stored/host_reports.cc
          ${rollout}/permit/rollout_keeper.cc ${rollout}/rules/obstacles.cc ${rollout}/orders/orders.cc
          ${rollout}/rules/needs.cc ${rollout}/plan.cc ${rollout}/rollout_state.cc ${rollout}/plan/time_zones.cc ${rollout}/plan/windows.cc
          ${rollout}/location/location.cc ${rollout}/rules/other_plans.cc ${rollout}/rules/service_groups.cc ${runner}/rollout/election_group.cc
          ${runner}/guardian/message.cc ${runner}/rollout/rollout_host.cc ${runner}/rollout/rollout_run.cc
          ${runner}/rollout/drain_machine.cc ${runner}/rollout/drain_survey.cc ${runner}/run_end.cc
  LINKS bug_switches recipe_process conclave_failover conclave_registry conclave_semaphore absl::time
  LABELS sim
  TIMEOUT 900)
set(apart location_sim_test.cc ${rollout}/location/name_finder.cc)
set_source_files_properties(${apart} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
conclave_batch(rollout_sim_test ${apart})
# gcc 12 takes the unused alternatives of a variant within a variant for uninitialized values.
target_compile_options(rollout_sim_test PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)

add_test(NAME rollout_sim_long COMMAND rollout_sim_test --gtest_filter=*.Holds*)
set_tests_properties(rollout_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=5000")
