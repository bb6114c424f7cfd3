conclave_use_planted_copies()
file(GLOB bridge_sources CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/tools/bridges/mirror/*.cc ${CMAKE_SOURCE_DIR}/tools/bridges/render/*.cc)
conclave_test(bridges_sim_test
  SOURCES mirror_cases_test.cc mirror_rig.cc mirror_sim_test.cc render_sim_test.cc ${bridge_sources}
  LINKS bug_switches conclave_registry recipe_process
  LABELS sim
  TIMEOUT 300)
target_include_directories(bridges_sim_test SYSTEM PRIVATE ${CONCLAVE_MUSTACHE_INCLUDE_DIR})

add_test(NAME bridges_sim_long COMMAND bridges_sim_test --gtest_filter=*HoldsUnderFaults)
set_tests_properties(bridges_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=3000")

set(catalog ${CMAKE_SOURCE_DIR}/tools/bridges/catalog)
conclave_test(agent_sim_test
  SOURCES agent_sim_test.cc ${catalog}/query.cc ${catalog}/agent/agent.cc ${catalog}/agent/definitions.cc
          ${catalog}/agent/routes.cc
  LINKS bug_switches conclave_http conclave_runner recipe_process OpenSSL::Crypto nlohmann_json::nlohmann_json
  LABELS sim)

add_test(NAME agent_sim_long COMMAND agent_sim_test --gtest_filter=*HoldsUnderFaults)
set_tests_properties(agent_sim_long PROPERTIES TIMEOUT 3600 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=10000")
