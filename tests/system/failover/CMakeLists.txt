# The hooks that we ship, with real PostgreSQL servers and real network interfaces.
conclave_python_test(failover_plans processes plans_test positions_test)
conclave_python_test(failover_postgresql processes hooks_test.Refusals)
conclave_python_test(failover_virtual_ip processes virtual_ip_test.VirtualIp)
conclave_python_test(failover_other_arping long virtual_ip_test.OtherArping)
conclave_python_test(failover_redis_election long redis_election_test.Election virtual_ip_test.WithRedis)
conclave_python_test(failover_redis_returns long redis_election_test.Returns)
conclave_python_test(failover_redis_hooks processes redis_hooks_test.Follow redis_hooks_test.Restarts)
conclave_python_test(failover_redis_readiness long readiness_test.Redis clones_test.SavedDumps)
foreach(group IN ITEMS Eligibility Histories Alone Demotions Health Settings Oldest Newest Valkey)
  string(TOLOWER ${group} name)
  conclave_python_test(failover_redis_${name} long redis_hooks_test.${group})
endforeach()
foreach(group IN ITEMS hooks_test.Roles hooks_test.Repairs hooks_test.Tablespaces settings_test.Restarts
        settings_test.UnderConclave settings_test.Switches machines_test.Machines
        settings_test.Settings settings_test.SlowWork settings_test.Archive settings_test.Slots settings_test.Monitor
        copies_test.Copies copies_test.Alone copies_test.Replay copies_test.Effects copies_test.Adoption
        copies_test.Clocks service_manager_test.ServiceManager readiness_test.Readiness readiness_test.Rewinds
        readiness_test.Logins readiness_test.Commands readiness_test.Reloads readiness_test.Restores
        readiness_test.Drift clones_test.OwnFiles clones_test.Rebuilds)
  string(REGEX REPLACE ".*[.]" failover_hooks_ name ${group})
  string(TOLOWER ${name} name)
  conclave_python_test(${name} long ${group})
  conclave_python_test(${name}_newest long ${group})
  set_property(TEST ${name}_newest APPEND PROPERTY ENVIRONMENT
               CONCLAVE_POSTGRESQL_BIN=${CONCLAVE_PEERS_DIR}/../../postgresql/bin)
endforeach()
conclave_python_test(failover_upgrades long upgrades_test.EarlierSite)
conclave_python_test(failover_major_version long upgrades_test.MajorVersion)
conclave_python_test(failover_patching long patching_test.Patching)
conclave_python_test(failover_hooks_site long clones_test.Site)
conclave_python_test(failover_hooks_backups long clones_test.Backups)
conclave_python_test(failover_hooks_debian long hooks_test.Debian)
conclave_python_test(failover_hooks_failover_slots_newest long settings_test.FailoverSlots readiness_test.SlotCopies)
set_property(TEST failover_hooks_failover_slots_newest APPEND PROPERTY ENVIRONMENT
             CONCLAVE_POSTGRESQL_BIN=${CONCLAVE_PEERS_DIR}/../../postgresql/bin)
foreach(group IN ITEMS Partitions Restarts VirtualAddress HandOver Etcd)
  string(TOLOWER ${group} name)
  conclave_python_test(failover_${name} long postgresql_test.${group})
  set_tests_properties(failover_${name} PROPERTIES TIMEOUT 1800)
endforeach()
