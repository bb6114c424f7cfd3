# `conclave status` and the console on real processes, the pages in Chromium.
file(GLOB rig ${PROJECT_SOURCE_DIR}/tests/*/rig.py)
get_filename_component(rig_folder ${rig} DIRECTORY)
function(console_test name label)
  add_test(NAME ${name} COMMAND python3 -B -m unittest -v ${ARGN} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 600 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE_DIR:conclave>;CONCLAVE_PEERS=${CONCLAVE_PEERS_DIR};PYTHONPATH=${rig_folder}")
endfunction()

console_test(console_command processes command_test.Command)
console_test(console_pages processes pages_test.Pages)
console_test(console_visits long pages_test.Visits)
console_test(console_faults long pages_test.Faults command_test.Wiped)
console_test(console_etcd long command_test.CommandOnEtcd pages_test.PagesOnEtcd pages_test.VisitsOnEtcd
  pages_test.FaultsOnEtcd)

find_program(NODE_PROGRAM node)
if(NODE_PROGRAM)
  add_test(NAME console_scripts COMMAND ${NODE_PROGRAM} ${CMAKE_CURRENT_SOURCE_DIR}/scripts_test.mjs)
endif()
