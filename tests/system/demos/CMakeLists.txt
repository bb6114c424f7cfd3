# The demos judge themselves: their exit status is 0 only if every step came about and no promise was
# broken. They run conclaved and conclave, which lie beside them.
set(nginx ${CONCLAVE_PEERS_DIR}/../sbin/nginx)
add_test(NAME master_slave_demo COMMAND $<TARGET_FILE:master_slave>)
add_test(NAME os_upgrade_demo COMMAND $<TARGET_FILE:os_upgrade> --nginx ${nginx})
add_test(NAME api_gateway_demo COMMAND $<TARGET_FILE:api_gateway> --nginx ${nginx})
add_test(NAME batch_of_tasks_demo COMMAND $<TARGET_FILE:batch_of_tasks>)
set_tests_properties(master_slave_demo api_gateway_demo batch_of_tasks_demo PROPERTIES LABELS processes TIMEOUT 900)
set_tests_properties(os_upgrade_demo PROPERTIES LABELS processes TIMEOUT 900)
add_test(NAME os_upgrade_etcd COMMAND $<TARGET_FILE:os_upgrade> --nginx ${nginx} --server ${CONCLAVE_PEERS_DIR}/etcd)
set_tests_properties(os_upgrade_etcd PROPERTIES LABELS long TIMEOUT 900)

# A host that ignores the limits must not pass.
add_test(NAME os_upgrade_rogue
  COMMAND sh -c "\"$0\" --rogue; test $? = 1 && echo refused" $<TARGET_FILE:os_upgrade>)
set_tests_properties(os_upgrade_rogue PROPERTIES
  LABELS processes TIMEOUT 900
  PASS_REGULAR_EXPRESSION "BROKEN: revision [0-9]+: rack-3/host-9 .*NOT SAFE.*refused\n$")

# Without the drain, the reboots lose requests, and the verdict must say so.
add_test(NAME os_upgrade_no_drain
  COMMAND sh -c "\"$0\" --nginx \"$1\" --no-drain; test $? = 1 && echo refused" $<TARGET_FILE:os_upgrade> ${nginx})
set_tests_properties(os_upgrade_no_drain PROPERTIES
  LABELS processes TIMEOUT 900
  PASS_REGULAR_EXPRESSION "9 of 9 done.*LOST: [1-9][0-9]* other requests.*No limit was exceeded.*refused\n$")

# A demo whose output is closed must not succeed.
add_test(NAME master_slave_full_output
  COMMAND sh -c "\"$0\" >/dev/full; test $? = 1 && echo refused" $<TARGET_FILE:master_slave>)
add_test(NAME master_slave_closed_output
  COMMAND sh -c "(\"$0\" >&-); test $? = 1 && echo refused" $<TARGET_FILE:master_slave>)
set_tests_properties(master_slave_full_output master_slave_closed_output PROPERTIES
  LABELS processes TIMEOUT 900
  PASS_REGULAR_EXPRESSION "^master_slave: [^\n]*standard output[^\n]*\nrefused\n$")

conclave_python_test(demo_tour processes tour_demo_test.Whole)
conclave_python_test(demo_tour_failures processes tour_demo_test.Failures)

conclave_program(example_dispatcher SOURCES ${PROJECT_SOURCE_DIR}/demos/examples/dispatcher.cc
  LINKS conclave_cache conclave_client conclave_election conclave_lock conclave_registry conclave_semaphore)
conclave_optimize_barely(example_dispatcher)
conclave_python_test(demo_dispatcher processes dispatcher_test)
