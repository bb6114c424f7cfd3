# The hooks that we ship, with real PostgreSQL servers and real network interfaces.
conclave_python_test(failover_postgresql processes postgresql_test.Short hooks_test.Refusals)
conclave_python_test(failover_virtual_ip processes virtual_ip_test)
conclave_python_test(failover_redis_hooks processes redis_hooks_test)
foreach(group IN ITEMS hooks_test.Roles hooks_test.Repairs hooks_test.Tablespaces settings_test.Restarts
        settings_test.Settings settings_test.SlowWork settings_test.Archive settings_test.Slots settings_test.Monitor)
  string(REGEX REPLACE ".*[.]" failover_hooks_ name ${group})
  string(TOLOWER ${name} name)
  conclave_python_test(${name} long ${group})
  conclave_python_test(${name}_newest long ${group})
  set_property(TEST ${name}_newest APPEND PROPERTY ENVIRONMENT
               CONCLAVE_POSTGRESQL_BIN=${CONCLAVE_PEERS_DIR}/../../postgresql/bin)
endforeach()
conclave_python_test(failover_hooks_debian long hooks_test.Debian)
conclave_python_test(failover_hooks_failover_slots_newest long settings_test.FailoverSlots)
set_property(TEST failover_hooks_failover_slots_newest APPEND PROPERTY ENVIRONMENT
             CONCLAVE_POSTGRESQL_BIN=${CONCLAVE_PEERS_DIR}/../../postgresql/bin)
foreach(group IN ITEMS Crashes Partitions Restarts VirtualAddress Etcd)
  string(TOLOWER ${group} name)
  conclave_python_test(failover_${name} long postgresql_test.${group})
  set_tests_properties(failover_${name} PROPERTIES TIMEOUT 1800)
endforeach()
