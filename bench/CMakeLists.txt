# Not installed.
set_source_files_properties(workloads/catalog_workload.cc workloads/election_workload.cc PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON COMPILE_DEFINITIONS CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
set_source_files_properties(workloads/rollout_workload.cc workloads/xds_workload.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set(locks locks/load_run.cc locks/lock_command.cc locks/lock_rows.cc locks/lock_workloads.cc locks/zookeeper.cc
  tasks/postgresql.cc tasks/task_workload.cc zones/delay_thread.cc zones/relay.cc zones/slow_disk.cc)
set_source_files_properties(workloads/console_workload.cc PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON COMPILE_DEFINITIONS CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
conclave_room(bench
  SOURCES ${locks} workloads/auth_workload.cc load/checked_floods.cc load/connection.cc workloads/costly_client.cc workloads/costly_requests.cc workloads/costly_workload.cc
          load/event_loop.cc workloads/failover_workload.cc load/flood.cc report/floors.cc load/grpc_frame.cc
          leadership.cc workloads/lease_workloads.cc machine.cc options.cc load/paced_puts.cc parameters.cc report/plot.cc load/recipe_client.cc workloads/registry_workload.cc report/report.cc
          workloads/restart_workload.cc report/results.cc load/retrying_puts.cc rig.cc workloads/semaphore_workload.cc server_cluster.cc
          server_process.cc workloads/soak.cc load/sources.cc report/statistics.cc load/streams.cc workloads/three_member_workload.cc load/tls_client.cc workloads/tls_workload.cc workloads/unary_workloads.cc workloads/watch_workloads.cc
          workload.cc workloads/large_bridges.cc workloads/large_sizes.cc workloads/catalog_workload.cc
          workloads/console_workload.cc
          workloads/xds_workload.cc workloads/election_workload.cc workloads/rollout_workload.cc
  DEPENDS base api client rollout semaphore registry shards tls xds
  LIBRARIES PkgConfig::NGHTTP2 Boost::program_options nlohmann_json::nlohmann_json)
# Names of these two groups of sources collide.
get_target_property(sources conclave_bench SOURCES)
set_source_files_properties(${sources} PROPERTIES UNITY_GROUP workloads)
set_source_files_properties(${locks} PROPERTIES UNITY_GROUP locks)
set_target_properties(conclave_bench PROPERTIES UNITY_BUILD_MODE GROUP)
# The benchmarks start servers with the tests' helpers.
target_include_directories(conclave_bench PUBLIC ${CMAKE_SOURCE_DIR})

conclave_program(conclave-bench SOURCES main.cc LINKS conclave_bench)
add_dependencies(conclave-bench conclave lock-load task-load)
target_compile_definitions(conclave-bench PRIVATE
  CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}" CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

file(MAKE_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/locks/python/lock_load.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/lock-load.py SYMBOLIC)
conclave_program(lock-load SOURCES locks/lock_load.cc LINKS conclave_client conclave_election conclave_lock conclave_registry conclave_semaphore)
conclave_program(task-load SOURCES tasks/task_load.cc LINKS conclave_client conclave_tasks)
