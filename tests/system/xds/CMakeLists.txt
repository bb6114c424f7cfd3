# Real gRPC clients behind `conclave xds`. The Go program is built by `scripts/setup.sh long`.
conclave_program(xds_peer SOURCES peer.cc LINKS gRPC::grpc++)
conclave_optimize_lightly(xds_peer)
set(follow python3 ${CMAKE_CURRENT_SOURCE_DIR}/follow_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_test(NAME xds_grpc_test COMMAND ${follow} $<TARGET_FILE:conclaved> $<TARGET_FILE:xds_peer>)
add_test(NAME xds_go_test COMMAND ${follow} ${CONCLAVE_PEERS_DIR}/etcd ${CONCLAVE_PEERS_DIR}/xds-go)
set_tests_properties(xds_grpc_test PROPERTIES LABELS processes TIMEOUT 900)
set_tests_properties(xds_go_test PROPERTIES LABELS long TIMEOUT 900 SKIP_RETURN_CODE 77)
