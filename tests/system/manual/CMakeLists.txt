# The manual is true: its links lead somewhere, and its examples work. CONTRIBUTING.md has the rules.
set(python python3 -B)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
separate_arguments(flags NATIVE_COMMAND "${CMAKE_CXX_FLAGS}")
add_test(NAME manual_links COMMAND ${python} ${here}/check_links.py ${PROJECT_SOURCE_DIR})
add_test(NAME manual_cpp
  COMMAND ${python} ${here}/compile_cpp.py ${PROJECT_SOURCE_DIR}
          ${CMAKE_CXX_COMPILER} ${CMAKE_CXX20_STANDARD_COMPILE_OPTION} ${flags} ${CONCLAVE_WARNINGS} -I${CONCLAVE_INCLUDE_DIR})
set_tests_properties(manual_cpp PROPERTIES TIMEOUT 900)
add_test(NAME manual_examples
  COMMAND ${python} ${here}/run_examples.py ${PROJECT_SOURCE_DIR}
          $<TARGET_FILE_DIR:conclave>:${CONCLAVE_PEERS_DIR}:${CONCLAVE_PEERS_DIR}/../sbin)
set_tests_properties(manual_examples PROPERTIES LABELS processes TIMEOUT 900)
add_test(NAME manual_checks COMMAND ${python} ${here}/checks_test.py)
set_tests_properties(manual_checks PROPERTIES ENVIRONMENT CXX=${CMAKE_CXX_COMPILER})
add_test(NAME manual_production COMMAND ${python} ${here}/production_test.py ${PROJECT_SOURCE_DIR} $<TARGET_FILE_DIR:conclave>)
set_tests_properties(manual_production PROPERTIES LABELS processes TIMEOUT 900 SKIP_RETURN_CODE 77)
conclave_python_test(manual_quick_start processes quick_start_test)
conclave_python_test(manual_etcd3gw processes languages_test.Etcd3gw)
conclave_python_test(manual_tooz_and_aetcd long languages_test.ToozAndAetcd)
conclave_python_test(manual_go long languages_test.Go)
conclave_python_test(manual_java long languages_test.Java)
