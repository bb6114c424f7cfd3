# Raft scenarios in the text form that scenario.h describes. Besides our own in cases/, the test replays
# those of another implementation, if their folder is here: the environment's CONCLAVE_RAFT_SCENARIOS,
# else this variable.
set(CONCLAVE_RAFT_SCENARIOS ${CMAKE_SOURCE_DIR}/../shared/raft-scenarios
    CACHE PATH "folder of Raft scenarios to replay besides our own; may be absent")
conclave_test(raft_scenarios_test
  SOURCES raft_scenarios_test.cc scenario.cc format.cc group.cc pure_cases.cc
  LINKS conclave_raft
  LABELS scenarios core quick
  APART RaftScenariosOfOthers.*)
target_compile_definitions(raft_scenarios_test PRIVATE
  OWN_CASES="${CMAKE_CURRENT_SOURCE_DIR}/cases" OTHER_CASES="${CONCLAVE_RAFT_SCENARIOS}")
