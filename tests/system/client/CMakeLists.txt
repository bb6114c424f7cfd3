# The client against the etcd that Debian packages.

conclave_test(client_etcd_test
  SOURCES calls_test.cc failover_test.cc auth_test.cc namespace_test.cc tls_test.cc watch_test.cc
  LINKS conclave_client
  LABELS etcd
  TIMEOUT 300)
target_compile_definitions(client_etcd_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}"
  CONCLAVED="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/conclaved")
add_dependencies(client_etcd_test conclaved)
add_test(NAME client_conclaved_namespace_test COMMAND client_etcd_test --gtest_filter=Namespace.*)
set_tests_properties(client_conclaved_namespace_test PROPERTIES TIMEOUT 300 LABELS processes
  ENVIRONMENT "CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>")

conclave_test(client_goaway_test SOURCES goaway_test.cc LINKS conclave_client)
