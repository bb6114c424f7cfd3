# The harness of all simulations on a model of the store.
conclave_test_library(recipe_process
  SOURCES recipe_process.cc seeds.cc simulation.cc
  LINKS conclave_session conclave_test_model GTest::gtest)

conclave_test(lock_break_sim_test SOURCES lock_break_sim_test.cc LINKS recipe_process conclave_semaphore
  LABELS sim core TIMEOUT 300)

conclave_use_planted_copies()
conclave_test(recipes_sim_test
  SOURCES checker.cc handover_test.cc lock_crowd_sim_test.cc lock_modes_sim_test.cc lock_sim_test.cc process.cc shards_restore_test.cc shards_sim_test.cc
          no_origin.cc presence_sim_test.cc registry_checker.cc registry_process.cc registry_sim_test.cc ../../support/registry_lines.cc
          late_writes_sim_test.cc semaphore_process.cc semaphore_sim_test.cc service_sim_test.cc ../../support/semaphore_checker.cc
  LINKS bug_switches recipe_process conclave_plain_election
  LABELS sim core
  TIMEOUT 600)
if(CONCLAVE_SANITIZE)
  # Each seed takes twenty times as long; the many seeds are for the checks, not for the memory.
  set_tests_properties(recipes_sim_test PROPERTIES
    ENVIRONMENT "CONCLAVE_SIM_SEEDS=200;GTEST_FILTER=*Simulation.*-*.FindsEachPlantedBug")
endif()

# plant_bugs(ROOM pattern …): the program gets these sources of recipes/ with their planted bugs.
function(plant_bugs room)
  list(TRANSFORM ARGN PREPEND ${CMAKE_SOURCE_DIR}/recipes/)
  file(GLOB files CONFIGURE_DEPENDS ${ARGN})
  add_library(planted_${room} OBJECT)
  conclave_batch(planted_${room} ${files})
  target_link_libraries(planted_${room} PRIVATE conclave_warnings conclave_base bug_switches)
  conclave_optimize_lightly(planted_${room})
  target_sources(recipes_sim_test PRIVATE $<TARGET_OBJECTS:planted_${room}>)
endfunction()
plant_bugs(session session/*.cc session/turn/*.cc lock/lock_token.cc)
plant_bugs(semaphore semaphore/admission.cc semaphore/admitter.cc semaphore/batch.cc semaphore/cache_keeper.cc
           semaphore/entries.cc semaphore/holder_table.cc semaphore/limit.cc
           semaphore/own_keys.cc semaphore/permit_machine.cc semaphore/permit_requests.cc
           semaphore/permit_watches.cc semaphore/shortcuts.cc)
plant_bugs(registry registry/following/directory_*.cc registry/following/missing_instances.cc
           registry/following/service_trie.cc registry/directory_view.cc registry/entries.cc registry/instance.cc
           registry/other_forms.cc registry/presence.cc registry/registration_*.cc registry/registry_core.cc)
plant_bugs(shards machine/*.cc shards/assignment.cc shards/shards_*.cc shards/share.cc)

add_test(NAME recipes_sim_long COMMAND recipes_sim_test --gtest_filter=LockSimulation.Holds*)
set_tests_properties(recipes_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=50000")
add_test(NAME lock_crowd_sim_long COMMAND recipes_sim_test --gtest_filter=LockCrowdSimulation.Holds*)
set_tests_properties(lock_crowd_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=5000")
add_test(NAME semaphore_sim_long COMMAND recipes_sim_test --gtest_filter=SemaphoreSimulation.Holds*)
set_tests_properties(semaphore_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=30000")
add_test(NAME semaphore_crowd_sim_long COMMAND recipes_sim_test --gtest_filter=SemaphoreCrowdSimulation.Holds*)
set_tests_properties(semaphore_crowd_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=10000")
add_test(NAME registry_sim_long COMMAND recipes_sim_test --gtest_filter=RegistrySimulation.Holds*)
set_tests_properties(registry_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=20000")
add_test(NAME shards_sim_long COMMAND recipes_sim_test --gtest_filter=ShardsSimulation.Holds*)
set_tests_properties(shards_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=20000")

file(GLOB tasks_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/recipes/tasks/*.cc)
conclave_test(tasks_sim_test
  SOURCES tasks_checker.cc tasks_group_test.cc tasks_process.cc tasks_sim_test.cc ${tasks_sources}
  LINKS bug_switches recipe_process
  LABELS sim core
  TIMEOUT 900)
if(CONCLAVE_SANITIZE)
  set_tests_properties(tasks_sim_test PROPERTIES
    ENVIRONMENT "CONCLAVE_SIM_SEEDS=100;GTEST_FILTER=-*.FindsEachPlantedBug")
endif()
add_test(NAME tasks_sim_long COMMAND tasks_sim_test --gtest_filter=TasksSimulation.Holds*)
set_tests_properties(tasks_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=10000")

if(CONCLAVE_CORE_ONLY)
  return()
endif()
set(runner ${CMAKE_SOURCE_DIR}/tools/runner)
conclave_test(runner_sim_test
  SOURCES runner_process.cc runner_sim_test.cc runner_simulation.cc supervised_process.cc wiped_lock_test.cc
          ${runner}/guardian/deadline.cc ${runner}/guardian/message.cc
          ${runner}/permit/pin_keeper.cc ${runner}/permit/pinned_host.cc ${runner}/permit/pinned_run.cc
          ${runner}/permit/semaphore_host.cc ${runner}/run_end.cc ${runner}/supervisor/queue_text.cc
          ${runner}/supervisor/wait_machine.cc
  LINKS bug_switches recipe_process conclave_lock conclave_semaphore
  LABELS sim core
  TIMEOUT 300)
if(CONCLAVE_SANITIZE)
  # The search for planted bugs takes as many seeds as it needs, and is not for the memory either.
  set_tests_properties(runner_sim_test PROPERTIES
    ENVIRONMENT "CONCLAVE_SIM_SEEDS=100;GTEST_FILTER=-*.FindsEachPlantedBug")
endif()

add_test(NAME runner_sim_long COMMAND runner_sim_test)
set_tests_properties(runner_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=20000")
