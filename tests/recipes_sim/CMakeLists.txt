# Each simulation is linked twice: with the shipped recipe, and with a build of it that has planted bugs.
conclave_test_library(recipe_process SOURCES recipe_process.cc LINKS conclave_session conclave_test_model)
conclave_test_library(lock_simulation SOURCES checker.cc lock_simulation.cc process.cc LINKS recipe_process)
conclave_test_library(semaphore_simulation
  SOURCES semaphore_process.cc semaphore_simulation.cc ../support/semaphore_checker.cc
  LINKS recipe_process conclave_semaphore)
conclave_test_library(registry_simulation
  SOURCES registry_checker.cc registry_process.cc registry_simulation.cc ../support/registry_lines.cc
  LINKS recipe_process conclave_registry)
conclave_test_library(shards_simulation SOURCES shards_simulation.cc LINKS recipe_process conclave_shards)

conclave_test(recipes_sim_test
  SOURCES recipes_sim_test.cc
  LINKS lock_simulation
  LABELS sim core
  TIMEOUT 300)

conclave_test(semaphore_sim_test
  SOURCES semaphore_sim_test.cc
  LINKS semaphore_simulation
  LABELS sim core
  TIMEOUT 300)

conclave_test(registry_sim_test
  SOURCES registry_sim_test.cc
  LINKS registry_simulation
  LABELS sim core
  TIMEOUT 300)

conclave_test(shards_sim_test
  SOURCES shards_sim_test.cc
  LINKS shards_simulation
  LABELS sim core
  TIMEOUT 300)
if(CONCLAVE_SANITIZE)
  # Each seed takes twenty times as long; the many seeds are for the checks, not for the memory.
  set_tests_properties(recipes_sim_test registry_sim_test semaphore_sim_test shards_sim_test PROPERTIES ENVIRONMENT "CONCLAVE_SIM_SEEDS=200")
endif()

# The same sources with the planted bugs, which the shipped library does not contain.
set(session ${CMAKE_SOURCE_DIR}/recipes/session)
conclave_test(planted_bugs_test
  SOURCES planted_bugs_test.cc handover_test.cc lock_modes/modes_simulation.cc lock_modes/modes_test.cc
          ${CMAKE_SOURCE_DIR}/recipes/lock/token_call.cc ${CMAKE_SOURCE_DIR}/recipes/lock/token_machine.cc
          ${CMAKE_SOURCE_DIR}/recipes/machine/mirror.cc ${CMAKE_SOURCE_DIR}/recipes/machine/wait_list.cc
          ${session}/turn/claim.cc ${session}/turn/claim_wait.cc ${session}/fence.cc ${session}/fields.cc
          ${session}/turn/key_removal.cc ${session}/turn/key_remover.cc ${session}/queue.cc
          ${session}/turn/queue_place.cc ${session}/store_calls.cc
          ${session}/session_core.cc ${session}/session_machine.cc ${session}/turn/turn.cc
          ${session}/turn/turn_key.cc ${session}/turn/turn_machine.cc
          ${session}/turn/kept_watches.cc ${session}/turn/turn_watching.cc
          ${session}/turn/async_wait.cc ${session}/holding.cc ${session}/key_part.cc ${session}/session.cc
  LINKS lock_simulation conclave_election conclave_semaphore
  LABELS sim
  TIMEOUT 300)
target_compile_definitions(planted_bugs_test PRIVATE CONCLAVE_PLANTED_BUGS)

set(semaphore ${CMAKE_SOURCE_DIR}/recipes/semaphore)
conclave_test(semaphore_bugs_test
  SOURCES semaphore_bugs_test.cc
          ${semaphore}/admission.cc ${semaphore}/entries.cc ${semaphore}/limit.cc
          ${semaphore}/permit_life.cc ${semaphore}/permit_machine.cc ${semaphore}/permit_requests.cc
  LINKS semaphore_simulation
  LABELS sim
  TIMEOUT 300)
target_compile_definitions(semaphore_bugs_test PRIVATE CONCLAVE_PLANTED_BUGS)

set(registry ${CMAKE_SOURCE_DIR}/recipes/registry)
conclave_test(registry_bugs_test
  SOURCES registry_bugs_test.cc
          ${registry}/following/directory_copy.cc ${registry}/following/directory_core.cc ${registry}/following/directory_machine.cc
          ${registry}/following/directory_state.cc ${registry}/following/service_trie.cc
          ${registry}/directory_view.cc ${registry}/entries.cc ${registry}/instance.cc
          ${registry}/other_forms.cc ${registry}/registration_core.cc ${registry}/registration_machine.cc
          ${registry}/following/missing_instances.cc ${registry}/registry_core.cc
  LINKS registry_simulation
  LABELS sim
  TIMEOUT 300)
target_compile_definitions(registry_bugs_test PRIVATE CONCLAVE_PLANTED_BUGS)

set(shards ${CMAKE_SOURCE_DIR}/recipes/shards)
conclave_test(shards_bugs_test
  SOURCES shards_bugs_test.cc
          ${shards}/assignment.cc ${shards}/shards_core.cc ${shards}/shards_machine.cc ${shards}/share.cc
  LINKS shards_simulation
  LABELS sim
  TIMEOUT 300)
target_compile_definitions(shards_bugs_test PRIVATE CONCLAVE_PLANTED_BUGS)

# One program for both: with every switch off, these sources do what the shipped ones do.
set(runner ${CMAKE_SOURCE_DIR}/runner)
conclave_test(runner_sim_test
  SOURCES runner_process.cc runner_sim_test.cc runner_simulation.cc wiped_lock_test.cc
          ${runner}/guardian/deadline.cc ${runner}/guardian/message.cc
          ${runner}/pin_machine.cc ${runner}/pinned_run.cc ${runner}/run_end.cc
  LINKS recipe_process conclave_semaphore
  LABELS sim core
  TIMEOUT 300)
target_compile_definitions(runner_sim_test PRIVATE CONCLAVE_PLANTED_BUGS)
if(CONCLAVE_SANITIZE)
  # The search for planted bugs takes as many seeds as it needs, and is not for the memory either.
  set_tests_properties(runner_sim_test PROPERTIES
    ENVIRONMENT "CONCLAVE_SIM_SEEDS=100;GTEST_FILTER=-*.FindsEachPlantedBug")
endif()

add_test(NAME runner_sim_long COMMAND runner_sim_test)
set_tests_properties(runner_sim_long PROPERTIES TIMEOUT 1200 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=20000")
add_test(NAME recipes_sim_long COMMAND recipes_sim_test)
set_tests_properties(recipes_sim_long PROPERTIES TIMEOUT 1200 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=50000")
add_test(NAME semaphore_sim_long COMMAND semaphore_sim_test)
set_tests_properties(semaphore_sim_long PROPERTIES TIMEOUT 1200 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=30000")
add_test(NAME registry_sim_long COMMAND registry_sim_test)
set_tests_properties(registry_sim_long PROPERTIES TIMEOUT 1200 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=20000")
add_test(NAME shards_sim_long COMMAND shards_sim_test)
set_tests_properties(shards_sim_long PROPERTIES TIMEOUT 1200 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=20000")
