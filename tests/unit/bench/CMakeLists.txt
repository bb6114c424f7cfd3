conclave_test(bench_test
  SOURCES event_loop_test.cc grpc_frame_test.cc leadership_test.cc lock_rows_test.cc options_test.cc results_test.cc
          retrying_puts_test.cc server_cluster_test.cc statistics_test.cc zones_test.cc
  LINKS conclave_bench)

# On our own server, each a moment long: a workload of one member, and those of three.
function(bench_smoke NAME WORKLOADS)
  add_test(NAME ${NAME}
    COMMAND conclave-bench --only ${WORKLOADS} --quick --servers conclave --repetitions 1
            --dir ${CMAKE_BINARY_DIR}/tests/${NAME} --output ${CMAKE_BINARY_DIR}/tests/${NAME})
  set_tests_properties(${NAME} PROPERTIES TIMEOUT 900 LABELS processes)
endfunction()
bench_smoke(bench_smoke W1,W16,W22,W23,W24)
bench_smoke(bench_smoke_catalog W28)
bench_smoke(bench_smoke_cluster W15,W20)
bench_smoke(bench_smoke_costly W25)
bench_smoke(bench_smoke_election W26)
bench_smoke(bench_smoke_rollout W27)
bench_smoke(bench_smoke_xds W29)
bench_smoke(bench_smoke_large W30)
bench_smoke(bench_smoke_locks W31,W32,W35)
bench_smoke(bench_smoke_zones W33)
bench_smoke(bench_smoke_console W34)
bench_smoke(bench_smoke_tasks W36)
add_dependencies(bench_test conclave-bench conclaved conclave)
