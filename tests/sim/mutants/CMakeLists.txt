# The server with planted bugs, under the checks of the shipped one. Only sources have planted bugs, never headers. So
# the rooms with such sources are compiled once more, and stand before the rooms' own, while all the rest, the tests
# too, is linked as it is.
conclave_use_planted_copies()
get_property(rooms GLOBAL PROPERTY CONCLAVE_PLANTED_SOURCES)
list(FILTER rooms INCLUDE REGEX "^kvcore/")
list(TRANSFORM rooms REPLACE "^kvcore/([a-z_]+)/.*" "\\1")
list(REMOVE_DUPLICATES rooms)
set(planted)
foreach(room IN LISTS rooms)
  get_target_property(sources conclave_${room} SOURCES)
  list(FILTER sources EXCLUDE REGEX "\\.pb\\.(cc|h)$")
  if(room STREQUAL "transport")
    # The simulation has none of its other sources.
    list(FILTER sources INCLUDE REGEX "/copies\\.cc$")
  endif()
  add_library(planted_${room} OBJECT)
  conclave_batch(planted_${room} ${sources})
  target_link_libraries(planted_${room} PRIVATE conclave_warnings conclave_${room} bug_switches)
  list(APPEND planted planted_${room})
endforeach()

# In the order in which they run.
set(tests)
foreach(test known_bugs_test raft_test raft_scenarios_test lease_test replica_test mvcc_test watch_test
        watch_streams_test
        wal_test raft_simulation_test wal_power_cut_test)
  list(APPEND tests $<TARGET_OBJECTS:${test}>)
endforeach()

conclave_program(mutants
  SOURCES checks.cc child.cc main.cc
  LINKS ${planted} bug_switches conclave_sim conclave_test_member costly_checks GTest::gmock GTest::gtest)
target_sources(mutants PRIVATE ${tests})
if(NOT CONCLAVE_SANITIZE)
  target_link_libraries(mutants PRIVATE PkgConfig::JEMALLOC)
endif()

# A few of each kind that seeds find soon; all of them take some minutes.
add_test(NAME mutants_some COMMAND mutants --seeds 30 --only
  votes_for_older_log,reads_before_applied,keys_lose_lease_at_start,catch_up_reads_store_alone,entry_needs_no_right,own_changes_unseen,minority_commits,acknowledges_before_sync,reads_before_own_commit,resent_at_election,snapshot_lacks_leases,expiry_not_checked_again,skips_sync,good_entry_dropped,catch_up_skips_revision,compaction_takes_visible,compare_sees_older,timeout_reported_as_refusal,election_renews_leases,turn_taken_unseen,stuck_leader_stays,copy_displaces_member)
set_tests_properties(mutants_some PROPERTIES TIMEOUT 1800 LABELS sim PROCESSORS 2)
add_test(NAME mutants_all COMMAND mutants)
set_tests_properties(mutants_all PROPERTIES TIMEOUT 3600 LABELS long PROCESSORS 2)
