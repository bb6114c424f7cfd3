# docs/containers.md, with the image and the files of packaging/compose and packaging/kubernetes; see README.md.
add_executable(check_history check_history.cc)
target_link_libraries(check_history PRIVATE conclave_warnings conclave_test_linearizability)
set_target_properties(check_history PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

conclave_python_test(containers_certificate processes certificate_test)

# A further argument is the version of a release.
function(containers_test module)
  string(JOIN _ name containers ${ARGV})
  add_test(NAME ${name} COMMAND /usr/bin/python3 -B -m tests.system.containers.${module}_test ${PROJECT_BINARY_DIR} ${ARGN}
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS long TIMEOUT 1800 SKIP_RETURN_CODE 77)
endfunction()

if(NOT CONCLAVE_SANITIZE)
  foreach(module IN ITEMS compose kubernetes lookup)
    containers_test(${module})
  endforeach()
  containers_test(compose ${CONCLAVE_LAST_VERSION})
  containers_test(manifests ${CONCLAVE_LAST_VERSION})
endif()
