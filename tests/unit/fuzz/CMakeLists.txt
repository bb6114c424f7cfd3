# The parsers of untrusted input. The fuzzer needs clang: scripts/fuzz.sh builds it. Its corpus is also a test.
conclave_test(corpus_test
  SOURCES bridge_requests.cc calls.cc corpus_test.cc etcd_snapshot.cc sessions.cc values.cc
  LINKS conclave_etcd_snapshot conclave_front conclave_http)
target_compile_definitions(corpus_test PRIVATE CONCLAVE_CORPUS_DIR="${CMAKE_CURRENT_SOURCE_DIR}/corpus")

if(CONCLAVE_SANITIZE STREQUAL "fuzzer")
  conclave_program(fuzzer SOURCES bridge_requests.cc calls.cc etcd_snapshot.cc fuzzer.cc sessions.cc values.cc
    LINKS conclave_etcd_snapshot conclave_front conclave_http)
  target_include_directories(fuzzer PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_options(fuzzer PRIVATE -fsanitize=fuzzer)
endif()
