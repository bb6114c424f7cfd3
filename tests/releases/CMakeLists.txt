# What earlier releases stored and ran goes on working: see README.md.
conclave_test(release_samples_test
  SOURCES samples_test.cc
  LINKS conclave_client conclave_plain_election conclave_shards nlohmann_json::nlohmann_json
  LABELS processes
  TIMEOUT 300)
target_compile_definitions(release_samples_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
  CONCLAVE_SAMPLES_DIR="${CMAKE_CURRENT_SOURCE_DIR}" CONCLAVE_CMAKE="${CMAKE_COMMAND}")
add_dependencies(release_samples_test conclaved conclave)

conclave_python_test(release_transcripts processes transcripts_test)
conclave_python_test(release_site processes sample_site_test)
conclave_python_test(release_root_server processes root_server_test)
conclave_python_test(release_python processes python_test)
conclave_python_test(release_render processes render_retries_test)
conclave_python_test(release_force processes force_test)
conclave_python_test(release_declarations processes declarations_test)
conclave_python_test(release_hooks long hooks_of_release_test)
set_property(TEST release_hooks APPEND PROPERTY ENVIRONMENT_MODIFICATION
             PYTHONPATH=path_list_append:${PROJECT_SOURCE_DIR}/tests/system/failover)

conclave_python_test(release_own_tests_harness processes own_tests_test)
add_test(NAME release_own_tests COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/own_tests.py ${PROJECT_BINARY_DIR} ${CONCLAVE_LAST_RELEASE})
set_tests_properties(release_own_tests PROPERTIES TIMEOUT 3600 RUN_SERIAL ON LABELS long)

set(releases ${PROJECT_BINARY_DIR}/releases)
foreach(version commit IN ZIP_LISTS CONCLAVE_RELEASE_VERSIONS CONCLAVE_RELEASE_COMMITS)
  add_test(NAME release_build_${version} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release.sh ${commit} ${releases}/${version})
  set_tests_properties(release_build_${version} PROPERTIES FIXTURES_SETUP release TIMEOUT 3600 RUN_SERIAL ON LABELS long)
endforeach()

conclave_test(release_upgrade_test SOURCES upgrade_test.cc LINKS conclave_faults_support conclave_shards
  LABELS long TIMEOUT 1800)
target_compile_definitions(release_upgrade_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
  CONCLAVE_RELEASES_DIR="${releases}" CONCLAVE_SAMPLES_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
add_dependencies(release_upgrade_test conclaved conclave)
set_tests_properties(release_upgrade_test PROPERTIES FIXTURES_REQUIRED release)

foreach(recipe IN ITEMS semaphore silences tasks)
  conclave_python_test(release_mixed_${recipe} long ${recipe}_test)
  set_property(TEST release_mixed_${recipe} APPEND PROPERTY ENVIRONMENT CONCLAVE_RELEASES=${releases})
  set_tests_properties(release_mixed_${recipe} PROPERTIES FIXTURES_REQUIRED release)
endforeach()

conclave_python_test(release_mixed_replacement long replacement_test)
set_property(TEST release_mixed_replacement APPEND PROPERTY ENVIRONMENT CONCLAVE_RELEASES=${releases})
set_property(TEST release_mixed_replacement APPEND PROPERTY ENVIRONMENT_MODIFICATION
             PYTHONPATH=path_list_append:${PROJECT_SOURCE_DIR}/tests/system/cli)
set_tests_properties(release_mixed_replacement PROPERTIES FIXTURES_REQUIRED release)
