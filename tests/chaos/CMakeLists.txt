# The whole site under random faults; see README.md.
add_test(NAME chaos_checks COMMAND python3 -B -m unittest tests.chaos.checks_test tests.chaos.bounds_test tests.chaos.growth_test
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
add_test(NAME chaos_plans COMMAND python3 -B -m unittest tests.chaos.plan_test WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})

function(chaos_test name label timeout_s)
  add_test(NAME ${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/chaos --build ${PROJECT_BINARY_DIR} ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout_s} SKIP_RETURN_CODE 77)
endfunction()

# The checks limit how long the writes may stop. Beside seven other tests, the site's thirteen hosts would share an eighth of the
# processors, so this test runs alone. Its long TTL allows for a machine that is slow, or has other work.
chaos_test(chaos_short processes 600 --ttl 18 --set replication=synchronous,gateway=haproxy
  --event deploy:web::0,hand_over:replica::1,kill_service:primary::20)
set_tests_properties(chaos_short PROPERTIES RUN_SERIAL ON)
# The seeds of the week; see weekly.py.
foreach(first IN ITEMS 1 5 9 13 17)
  chaos_test(chaos_week_${first} long 2400 --week now --seed ${first} --seeds 4)
endforeach()
chaos_test(chaos_week_under_load long 2400 --week now --seed 21 --seeds 1 --ttl 10)
chaos_test(chaos_week_on_etcd long 2400 --week now --seed 22 --seeds 4 --store etcd)
chaos_test(chaos_week_26 long 2400 --week now --seed 26 --seeds 2)
chaos_test(chaos_week_28 long 2400 --week now --seed 28 --seeds 3)
chaos_test(release_mixed_chaos long 2400 --week now --seed 31 --seeds 2)
chaos_test(chaos_week_33 long 2400 --week now --seed 33 --seeds 3)
chaos_test(release_mixed_planned_work long 2400 --week now --seed 36 --seeds 1)
chaos_test(chaos_week_with_delay long 2400 --week now --seed 38 --seeds 3)
chaos_test(chaos_week_42 long 2400 --week now --seed 42 --seeds 2)
chaos_test(chaos_hour long 5400 --week now --seed 41 --minutes 60)
# A running site of the last release is upgraded, and goes back. Each release has to do all three jobs.
set(jobs hand_over:replica,kill_service:primary,roll_out:webs,deploy:webs)
chaos_test(release_mixed_there_and_back long 2400 --release ${CONCLAVE_LAST_COMMIT} --upgrade
  --set database=postgresql,replication=synchronous --event upgrade_conclave,${jobs},upgrade_conclave,${jobs})
set_tests_properties(release_mixed_chaos release_mixed_planned_work release_mixed_there_and_back PROPERTIES FIXTURES_REQUIRED release)

add_test(NAME manual_production_then_postgresql COMMAND /usr/bin/python3 -B -m tests.chaos.newcomer $<TARGET_FILE_DIR:conclave>
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
set_tests_properties(manual_production_then_postgresql PROPERTIES LABELS long TIMEOUT 900 SKIP_RETURN_CODE 77)
foreach(database IN ITEMS postgresql redis)
  add_test(NAME manual_procedures_${database} COMMAND /usr/bin/python3 -B -m tests.chaos.procedures ${PROJECT_BINARY_DIR} ${database}
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  add_test(NAME release_mixed_${database} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    COMMAND /usr/bin/python3 -B -m tests.chaos.procedures ${PROJECT_BINARY_DIR} ${database} mix_releases)
  set_tests_properties(manual_procedures_${database} release_mixed_${database} PROPERTIES LABELS long TIMEOUT 1800 SKIP_RETURN_CODE 77)
  set_tests_properties(release_mixed_${database} PROPERTIES FIXTURES_REQUIRED release TIMEOUT 3600)
endforeach()
