# The bridges with real clients. A test whose program is missing says that it is skipped.
function(bridge_client_test name label)
  add_test(NAME ${name} COMMAND python3 -B -m unittest -v ${ARGN} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 600 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE_DIR:conclave>;CONCLAVE_PEERS=${CONCLAVE_PEERS_DIR}")
endfunction()

bridge_client_test(gateways_catalog processes catalog_test)
bridge_client_test(gateways_fleetlock processes fleetlock_test)
bridge_client_test(gateways_render processes render_test)
bridge_client_test(gateways_selection processes selection_test)
bridge_client_test(gateways_serving processes serving_test)
bridge_client_test(gateways_debian processes gateways_test.Debian)
bridge_client_test(gateways_conda long gateways_test.Conda)
