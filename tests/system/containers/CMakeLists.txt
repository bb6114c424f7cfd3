# docs/containers.md, with the image and the files of packaging/compose and packaging/kubernetes; see README.md.
add_executable(check_history check_history.cc)
target_link_libraries(check_history PRIVATE conclave_warnings conclave_test_linearizability)
set_target_properties(check_history PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

conclave_python_test(containers_certificate processes certificate_test)
if(NOT CONCLAVE_SANITIZE)
  foreach(name IN ITEMS compose kubernetes lookup)
    add_test(NAME containers_${name} COMMAND /usr/bin/python3 -B -m tests.system.containers.${name}_test ${PROJECT_BINARY_DIR}
      WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(containers_${name} PROPERTIES LABELS long TIMEOUT 1800 SKIP_RETURN_CODE 77)
  endforeach()
endif()
