# What each release has stored opens, and what ran on the last one goes on working: see README.md.
conclave_test(release_samples_test
  SOURCES samples_test.cc
  LINKS conclave_client conclave_plain_election conclave_shards nlohmann_json::nlohmann_json
  LABELS processes
  TIMEOUT 300)
target_compile_definitions(release_samples_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
  CONCLAVE_SAMPLES_DIR="${CMAKE_CURRENT_SOURCE_DIR}" CONCLAVE_CMAKE="${CMAKE_COMMAND}")
add_dependencies(release_samples_test conclaved conclave)

add_executable(shard_holder EXCLUDE_FROM_ALL shard_holder.cc)
target_link_libraries(shard_holder PRIVATE conclave_client conclave_shards)

conclave_python_test(release_site processes sample_site_test)
conclave_python_test(release_hooks long hooks_of_release_test)
set_property(TEST release_hooks APPEND PROPERTY ENVIRONMENT_MODIFICATION
             PYTHONPATH=path_list_append:${PROJECT_SOURCE_DIR}/tests/system/failover)

conclave_python_test(release_manual_steps processes last_manual_test)
add_test(NAME release_manual COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/last_manual.py ${PROJECT_BINARY_DIR} ${CONCLAVE_LAST_COMMIT})
set_tests_properties(release_manual PROPERTIES TIMEOUT 1800 LABELS long ENVIRONMENT CXX=${CMAKE_CXX_COMPILER})

set(last_release ${PROJECT_BINARY_DIR}/releases/${CONCLAVE_LAST_VERSION})
add_test(NAME release_build COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release.sh ${CONCLAVE_LAST_COMMIT} ${last_release})
set_tests_properties(release_build PROPERTIES FIXTURES_SETUP release TIMEOUT 3600 RUN_SERIAL ON LABELS long)

if(NOT CONCLAVE_SANITIZE)
  add_test(NAME packaging_upgrade
           COMMAND ${PROJECT_SOURCE_DIR}/tests/system/packaging/upgrade.sh ${PROJECT_BINARY_DIR} ${CONCLAVE_LAST_COMMIT} ${last_release})
  set_tests_properties(packaging_upgrade PROPERTIES FIXTURES_REQUIRED release LABELS long TIMEOUT 1800 SKIP_RETURN_CODE 77)
endif()

conclave_test(release_upgrade_test SOURCES upgrade_test.cc LINKS conclave_faults_support conclave_shards
  LABELS long TIMEOUT 1800)
target_compile_definitions(release_upgrade_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
  CONCLAVE_LAST_RELEASE_DIR="${last_release}" CONCLAVE_SAMPLES_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
add_dependencies(release_upgrade_test conclaved conclave)
set_tests_properties(release_upgrade_test PROPERTIES FIXTURES_REQUIRED release)

foreach(subject IN ITEMS replacement semaphore silences tasks)
  conclave_python_test(release_mixed_${subject} long ${subject}_test)
  set_property(TEST release_mixed_${subject} APPEND PROPERTY ENVIRONMENT CONCLAVE_LAST_RELEASE=${last_release})
  set_tests_properties(release_mixed_${subject} PROPERTIES FIXTURES_REQUIRED release)
endforeach()
set_property(TEST release_mixed_replacement APPEND PROPERTY ENVIRONMENT_MODIFICATION
             PYTHONPATH=path_list_append:${PROJECT_SOURCE_DIR}/tests/system/cli)
