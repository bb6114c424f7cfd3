conclave_test(server_node_test
  SOURCES core_thread_test.cc data_directory_test.cc node_test.cc passwords_test.cc
  LINKS conclave_node conclave_test_support
  LABELS core)

# Not labelled core: the links use gRPC, whose synchronization ThreadSanitizer cannot see.
conclave_test(server_growing_node_test
  SOURCES growing_node_test.cc lost_parts_test.cc
  LINKS conclave_node conclave_test_support
  TIMEOUT 300)
