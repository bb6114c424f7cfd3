# Not installed.
conclave_room(bench
  SOURCES auth_workload.cc checked_floods.cc connection.cc costly_client.cc costly_requests.cc costly_workload.cc
          event_loop.cc failover_workload.cc flood.cc floors.cc grpc_frame.cc
          leadership.cc lease_workloads.cc machine.cc options.cc paced_puts.cc parameters.cc plot.cc recipe_client.cc registry_workload.cc report.cc
          restart_workload.cc results.cc retrying_puts.cc rig.cc semaphore_workload.cc server_cluster.cc
          server_process.cc soak.cc sources.cc statistics.cc streams.cc three_member_workload.cc tls_client.cc tls_workload.cc unary_workloads.cc watch_workloads.cc
          workload.cc
  DEPENDS base api client semaphore registry tls
  LIBRARIES PkgConfig::NGHTTP2 Boost::program_options nlohmann_json::nlohmann_json)
# The benchmarks start servers with the tests' helpers.
target_include_directories(conclave_bench PUBLIC ${CMAKE_SOURCE_DIR})

conclave_program(conclave-bench SOURCES main.cc LINKS conclave_bench)
target_compile_definitions(conclave-bench PRIVATE
  CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}" CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
