# The bridges with their planted bugs, which the shipped program does not contain.
file(GLOB bridge_sources CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/bridges/mirror/*.cc ${CMAKE_SOURCE_DIR}/bridges/render/*.cc)
conclave_test(bridges_sim_test
  SOURCES mirror_cases_test.cc mirror_rig.cc mirror_sim_test.cc render_sim_test.cc ${bridge_sources}
  LINKS conclave_registry recipe_process
  LABELS sim
  TIMEOUT 300)
target_compile_definitions(bridges_sim_test PRIVATE CONCLAVE_PLANTED_BUGS)

add_test(NAME bridges_sim_long COMMAND bridges_sim_test --gtest_filter=*HoldsUnderFaults)
set_tests_properties(bridges_sim_long PROPERTIES TIMEOUT 1200 LABELS long
  ENVIRONMENT "CONCLAVE_SIM_SEEDS=3000")
