conclave_use_planted_copies()
file(GLOB machines CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/recipes/failover/*/*.cc
  ${CMAKE_SOURCE_DIR}/recipes/failover/leftovers.cc)
list(FILTER machines EXCLUDE REGEX "/host/[^/]*$")
set(state_removal ${CMAKE_SOURCE_DIR}/recipes/election/state_removal.cc)
set_source_files_properties(${state_removal} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
conclave_test(election_sim_test
  SOURCES candidate_process.cc election_checker.cc election_sim_test.cc
          failover_checker.cc failover_data_test.cc failover_history_test.cc failover_sim_test.cc replica.cc
          failover_copies_test.cc failover_drain_test.cc failover_waiting_test.cc synchronous_replication.cc
          failover_alone_test.cc failover_demotion_test.cc failover_replay_test.cc
          failsafe_sim_test.cc failsafe_site.cc
          model_guardian.cc ${machines} ${state_removal}
          ${CMAKE_SOURCE_DIR}/tools/runner/guardian/deadline.cc ${CMAKE_SOURCE_DIR}/tools/runner/hooks/hook_machine.cc
          ${CMAKE_SOURCE_DIR}/tools/runner/guardian/message.cc ${CMAKE_SOURCE_DIR}/tools/runner/hooks/candidacy.cc
          ${CMAKE_SOURCE_DIR}/tools/runner/hooks/service_health.cc
  LINKS bug_switches recipe_process OpenSSL::Crypto
  LABELS sim core
  TIMEOUT 450)
if(CONCLAVE_SANITIZE)
  # Every FailsafeCase runs this many seeds too, and under a sanitizer each seed takes about a second.
  set_tests_properties(election_sim_test PROPERTIES
    ENVIRONMENT "CONCLAVE_SIM_SEEDS=10;GTEST_FILTER=-*.Finds*PlantedBug*")
endif()

foreach(suite IN ITEMS Election Failover Copies Alone Failsafe)
  string(TOLOWER ${suite}_sim_long name)
  add_test(NAME ${name} COMMAND election_sim_test --gtest_filter=${suite}Simulation.HoldsUnderFaults)
  set_tests_properties(${name} PROPERTIES TIMEOUT 3600 LABELS long ENVIRONMENT "CONCLAVE_SIM_SEEDS=10000")
endforeach()
set_tests_properties(alone_sim_long PROPERTIES ENVIRONMENT "CONCLAVE_SIM_SEEDS=2000")
