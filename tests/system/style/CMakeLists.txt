# python3 is looked for when the test runs: a build needs none.
add_test(NAME tree_style COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/check_tree.py)
add_test(NAME lint_checks COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
conclave_python_test(test_running processes running_test)
add_test(NAME function_lengths COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/check_functions.py)
conclave_python_test(function_lengths_check processes check_functions_test)
conclave_python_test(test_stages processes stages_test)
conclave_python_test(wall_clock_waits processes wall_clock_waits_test)
