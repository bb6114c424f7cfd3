# The whole cluster on one seed: the program `sim`, and what of it every change runs.
add_library(conclave_sim STATIC)
conclave_batch(conclave_sim
  clients/batch_client.cc channel.cc cluster.cc drains.cc clients/election_clients.cc faults.cc
  forgotten_vote.cc member_copy.cc clients/guest_client.cc clients/kv_clients.cc
  clients/lease_clients.cc lease_deadlines.cc ledger.cc clients/lock_clients.cc network.cc member/node.cc member/node_disks.cc
  member/node_drain.cc member/node_snapshots.cc member/node_start.cc operator.cc plan.cc clients/registry_clients.cc run.cc
  clients/semaphore_clients.cc clients/shard_clients.cc space_keeper.cc clients/turn_call_client.cc turn_checker.cc
  clients/user_process.cc clients/watch_clients.cc member/node_slices.cc member/node_empty.cc
  ../../support/registry_lines.cc ../../support/semaphore_checker.cc ../../support/simulated/sim_world.cc)
target_include_directories(conclave_sim PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(conclave_sim PRIVATE conclave_warnings
                      PUBLIC conclave_replica conclave_test_support conclave_test_linearizability
                             conclave_client conclave_session conclave_plain_election conclave_registry
                             conclave_semaphore conclave_shards conclave_transport)

conclave_program(sim SOURCES main.cc LINKS conclave_sim costly_checks)
conclave_optimize_lightly(conclave_sim sim)
if(NOT CONCLAVE_SANITIZE)
  target_link_libraries(sim PRIVATE PkgConfig::JEMALLOC)
endif()

conclave_test(known_bugs_test SOURCES known_bugs_test.cc lost_volume_test.cc empty_store_test.cc copied_cluster.cc forced_copy_test.cc
  replacement_test.cc rollback_test.cc stall_test.cc paths_test.cc offers_test.cc upgrade_test.cc LINKS conclave_sim LABELS sim TIMEOUT 300)

add_test(NAME sim_cluster_quick COMMAND sim --seeds 12)
add_test(NAME sim_cluster COMMAND sim --first 13 --seeds 28)
# Under AddressSanitizer a seed takes over 4 s.
set_tests_properties(sim_cluster sim_cluster_quick PROPERTIES TIMEOUT 1800 LABELS sim PROCESSORS 2)
set_property(TEST sim_cluster_quick APPEND PROPERTY LABELS quick)
add_test(NAME sim_same_twice
  COMMAND ${CMAKE_COMMAND} -DSIM=$<TARGET_FILE:sim> -DWORK=${CMAKE_CURRENT_BINARY_DIR}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/same_twice.cmake)
set_tests_properties(sim_same_twice PROPERTIES TIMEOUT 900 LABELS sim PROCESSORS 2)
# A process that crashes leaves objects that hold each other, as it would leave them to the kernel.
set_property(TEST sim_cluster sim_cluster_quick sim_same_twice PROPERTY ENVIRONMENT ASAN_OPTIONS=detect_leaks=0)
add_test(NAME sim_long_rollback COMMAND known_bugs_test --gtest_filter=RolledBackDisks.*Seeds*:ForcedCopies.Seeds*:Replacements.Seeds*)
set_tests_properties(sim_long_rollback PROPERTIES TIMEOUT 3600 LABELS long ENVIRONMENT CONCLAVE_SEEDS=2000)
add_test(NAME sim_long_1 COMMAND sim --first 10001 --seeds 2000)
add_test(NAME sim_long_2 COMMAND sim --first 12001 --seeds 2000)
set_tests_properties(sim_long_1 sim_long_2 PROPERTIES TIMEOUT 3600 LABELS long PROCESSORS 2)

if(CONCLAVE_CORE_ONLY)
  return()
endif()
# A program of its own, because it needs the sessions with their planted bugs.
conclave_test(returned_keys_test
  SOURCES returned_keys_test.cc copied_store.cc copied_cluster.cc network.cc ../../support/simulated/sim_world.cc
  LINKS bug_switches conclave_replica conclave_test_support conclave_client conclave_registry conclave_semaphore
        conclave_tasks conclave_transport
  LABELS sim TIMEOUT 300)
target_sources(returned_keys_test PRIVATE $<TARGET_OBJECTS:planted_session>)
add_test(NAME sim_long_returned_keys COMMAND returned_keys_test --gtest_filter=*.Seeds*)
set_tests_properties(sim_long_returned_keys PROPERTIES TIMEOUT 3600 LABELS long ENVIRONMENT CONCLAVE_SEEDS=2000)
