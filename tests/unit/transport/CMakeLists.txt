conclave_test(transport_rules_test
  SOURCES dial_list_test.cc handshake_test.cc lane_queue_test.cc presence_test.cc redial_test.cc
  LINKS conclave_transport
  LABELS quick)

# A member in a process of its own, to be killed and stopped; it sends back what it gets.
add_executable(transport_echo_member echo_member.cc)
target_include_directories(transport_echo_member PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(transport_echo_member PRIVATE conclave_warnings conclave_transport)
set_target_properties(transport_echo_member PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

conclave_test(transport_links_test
  SOURCES describe_test.cc direct_test.cc links_test.cc one_way_test.cc process_test.cc refusal_test.cc snapshot_test.cc
          tls_test.cc
  LINKS conclave_transport)
target_compile_definitions(transport_links_test
  PRIVATE TRANSPORT_ECHO_MEMBER="$<TARGET_FILE:transport_echo_member>")
add_dependencies(transport_links_test transport_echo_member)
