conclave_test(server_flags_test
  SOURCES flags_test.cc flag_values_test.cc given_flags_test.cc jwt_test.cc log_test.cc
          service_manager_test.cc
  LINKS conclave_server_flags)

# The program with a pretend node in the real one's place.
add_executable(pretend_conclaved ${CMAKE_SOURCE_DIR}/kvcore/server/main.cc pretend_node.cc)
target_include_directories(pretend_conclaved PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(pretend_conclaved PRIVATE conclave_warnings conclave_server_flags)
set_target_properties(pretend_conclaved PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
conclave_test(server_program_test SOURCES program_test.cc LINKS conclave_api_grpc conclave_server_flags)
target_compile_definitions(server_program_test
  PRIVATE PRETEND_CONCLAVED="$<TARGET_FILE:pretend_conclaved>")
add_dependencies(server_program_test pretend_conclaved)

conclave_test(server_node_test
  SOURCES core_thread_test.cc data_directory_test.cc node_test.cc passwords_test.cc
  LINKS conclave_server conclave_test_support
  LABELS core)

# Not labelled core: the links use gRPC, whose synchronization ThreadSanitizer cannot see.
conclave_test(server_growing_node_test
  SOURCES growing_node_test.cc lost_parts_test.cc
  LINKS conclave_server conclave_test_support
  TIMEOUT 300)
