# conclaved as a process: what its user sees, with etcdctl and with our client.
conclave_test(conclaved_test
  SOURCES certificates_test.cc crash_test.cc descriptors_test.cc etcd_settings_test.cc etcdctl_test.cc
          full_disk_test.cc http_test.cc metrics_test.cc proxy_test.cc refusals_test.cc sync_order_test.cc
  LINKS conclave_client
  LABELS processes
  TIMEOUT 300)
add_dependencies(conclaved_test conclaved conclave)
target_compile_definitions(conclaved_test PRIVATE
  CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}" CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
