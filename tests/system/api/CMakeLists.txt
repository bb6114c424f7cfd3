# One suite of wire cases for conclaved, the current etcd and Debian's, and random sequences sent to two of them.
add_library(conclave_api_peer STATIC)
conclave_batch(conclave_api_peer peer.cc render.cc)
target_include_directories(conclave_api_peer PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(conclave_api_peer PRIVATE conclave_warnings PUBLIC conclave_api_grpc)
target_compile_definitions(conclave_api_peer PUBLIC
  CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}" CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(conclave_api_peer conclaved)

conclave_test(api_test
  SOURCES accounts_test.cc alarm_test.cc api_fixture.cc bad_input_test.cc lease_test.cc limits_test.cc
          maintenance_test.cc member_test.cc range_test.cc rights_test.cc turn_test.cc two_members_test.cc txn_test.cc
          watch_test.cc write_test.cc
  LINKS conclave_api_peer
  LABELS "etcd;processes"
  TIMEOUT 300)

conclave_program(api_fuzz
  SOURCES fuzz/known_differences.cc fuzz/main.cc fuzz/round.cc fuzz/steps.cc
  LINKS conclave_api_peer Boost::program_options)
set_target_properties(api_fuzz PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# An entry for each etcd, so that one that is not there is seen to be skipped.
set_tests_properties(api_test PROPERTIES ENVIRONMENT "GTEST_FILTER=*/conclaved")
foreach(version IN ITEMS 3.7 3.4)
  string(REPLACE . _ name etcd_${version})
  add_test(NAME api_test_${name} COMMAND api_test --gtest_filter=*/${name})
  add_test(NAME api_fuzz_${name} COMMAND api_fuzz --etcd ${version} --seed 1 --seconds 10)
  set_tests_properties(api_test_${name} PROPERTIES
    LABELS "etcd;processes" TIMEOUT 900 SKIP_REGULAR_EXPRESSION "there is no ${name} in")
  set_tests_properties(api_fuzz_${name} PROPERTIES LABELS "etcd;processes" TIMEOUT 900 SKIP_RETURN_CODE 77)
endforeach()
# The same cases through a proxy, but for those that tell one member from another.
add_test(NAME api_test_proxy COMMAND api_test)
set_tests_properties(api_test_proxy PROPERTIES LABELS "etcd;processes" TIMEOUT 900
  ENVIRONMENT "GTEST_FILTER=*/conclaved:-*TwoMembers*;CONCLAVE_TEST_PROXY=1")
add_test(NAME api_fuzz_long COMMAND api_fuzz --seed 1000000 --seconds 600)
set_tests_properties(api_fuzz_long PROPERTIES SKIP_RETURN_CODE 77 LABELS long TIMEOUT 900)
