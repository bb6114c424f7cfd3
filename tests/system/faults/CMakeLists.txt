# Faults below a whole member: what its log and LMDB really write, and power cuts at each write of it.
conclave_test(power_cut_test
  SOURCES power_cut_test.cc
  LINKS conclave_test_member conclave_disk_recorder
  LABELS core
  TIMEOUT 300)

# Faults of a cluster of real processes. Each program runs twice: shortly, and as long as a night has
# time for.
conclave_test_library(conclave_faults_support
  SOURCES load.cc ../../support/namespace_network.cc ../../support/peer_network.cc
  LINKS conclave_client conclave_test_linearizability)

function(conclave_faults name)
  conclave_test(cluster_${name}_test
    SOURCES ${ARGN} LINKS conclave_faults_support LABELS processes TIMEOUT 300)
  target_compile_definitions(cluster_${name}_test PRIVATE
    CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
  add_dependencies(cluster_${name}_test conclaved)
  add_test(NAME cluster_${name}_long COMMAND cluster_${name}_test)
  set_tests_properties(cluster_${name}_long PROPERTIES TIMEOUT 3600 LABELS long
    ENVIRONMENT "CONCLAVE_LONG=1")
endfunction()

conclave_faults(faults cluster_disk_test.cc cluster_founding_test.cc cluster_members_test.cc cluster_test.cc)
add_library(hung_disk MODULE hung_disk.cc)
target_link_libraries(hung_disk PRIVATE conclave_warnings)
target_compile_definitions(cluster_faults_test PRIVATE HUNG_DISK_LIBRARY="$<TARGET_FILE:hung_disk>")
add_dependencies(cluster_faults_test conclave hung_disk)
conclave_faults(cut cluster_cut_test.cc)
conclave_faults(reach cluster_reach_test.cc)
conclave_faults(damage cluster_damage_test.cc)
conclave_faults(restore cluster_restore_test.cc)
conclave_faults(install cluster_install_test.cc)
conclave_faults(namespaces cluster_namespaces_test.cc)
conclave_faults(leases cluster_leases_test.cc)
# Its grants have to be done before the first lease ends.
set_tests_properties(cluster_leases_test PROPERTIES PROCESSORS 2)
conclave_faults(locks cluster_locks_test.cc)
conclave_faults(space cluster_space_test.cc)
conclave_faults(accounts cluster_accounts_test.cc)
conclave_faults(disaster cluster_disaster_test.cc)
target_link_libraries(cluster_disaster_test PRIVATE conclave_lmdb)
add_dependencies(cluster_damage_test conclave)
add_dependencies(cluster_restore_test conclave)
target_link_libraries(cluster_cut_test PRIVATE conclave_api_grpc)
target_link_libraries(cluster_locks_test PRIVATE conclave_api_grpc)

conclave_python_test(clock_step_holds processes clock_step_test.Waits clock_step_test.Holds)
conclave_python_test(clock_step_timeouts processes clock_step_test.AfterStepBack)

# Its cases have no rounds, so a long run would add nothing.
conclave_test(cluster_empty_test
  SOURCES cluster_empty_test.cc LINKS conclave_faults_support conclave_node LABELS processes TIMEOUT 300)
target_compile_definitions(cluster_empty_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(cluster_empty_test conclaved)
