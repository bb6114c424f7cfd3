# conclaved as a process: what its user sees, with etcdctl and with our client.
conclave_test(conclaved_test
  SOURCES certificates_test.cc crash_test.cc descriptors_test.cc etcd_settings_test.cc etcdctl_test.cc
          full_disk_test.cc http_test.cc metrics_test.cc proxy_test.cc refusals_test.cc sync_order_test.cc
  LINKS conclave_client
  LABELS processes
  TIMEOUT 300)
add_library(openssl_probe MODULE openssl_probe.cc)
target_link_libraries(openssl_probe PRIVATE conclave_warnings OpenSSL::Crypto)
add_dependencies(conclaved_test conclaved conclave openssl_probe)
target_compile_definitions(conclaved_test PRIVATE OPENSSL_PROBE="$<TARGET_FILE:openssl_probe>"
  CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}" CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

conclave_python_test(server_rollback processes rollback_test.RolledBackDisk)
conclave_python_test(server_data_owner processes data_owner_test)
conclave_python_test(server_revocation processes revocation_test.OneMember revocation_test.ThreeMembers)
conclave_python_test(server_root processes root_server_test)
conclave_python_test(server_forced_holder processes forced_holder_test)
conclave_python_test(server_access processes access_test)
set_property(TEST server_access APPEND PROPERTY ENVIRONMENT_MODIFICATION
             PYTHONPATH=path_list_append:${PROJECT_SOURCE_DIR}/tests/system/failover)
