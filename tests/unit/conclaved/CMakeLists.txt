conclave_test(server_flags_test
  SOURCES flags_test.cc flag_values_test.cc given_flags_test.cc jwt_test.cc log_test.cc
          service_manager_test.cc
  LINKS conclave_conclaved)

# The program with a pretend node in the real one's place.
add_executable(pretend_conclaved ${CMAKE_SOURCE_DIR}/kvcore/conclaved/main.cc pretend_node.cc)
target_include_directories(pretend_conclaved PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(pretend_conclaved PRIVATE conclave_warnings conclave_conclaved)
set_target_properties(pretend_conclaved PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
conclave_test(server_program_test SOURCES program_test.cc LINKS conclave_api_grpc conclave_conclaved)
target_compile_definitions(server_program_test
  PRIVATE PRETEND_CONCLAVED="$<TARGET_FILE:pretend_conclaved>")
add_dependencies(server_program_test pretend_conclaved)
