# Tests of what users get: an install, projects with Conclave in them, and the tarball. They are built without a
# sanitizer.
if(CONCLAVE_SANITIZE)
  return()
endif()
set(check_install ${CMAKE_CURRENT_SOURCE_DIR}/check_install.sh ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR})
add_test(NAME install_projects COMMAND ${check_install} install)
set_tests_properties(install_projects PROPERTIES TIMEOUT 900 LABELS processes ENVIRONMENT JOBS=1)
conclave_python_test(install_examples processes projects_test.Examples)
conclave_python_test(install_plugins processes projects_test.Plugins)
conclave_python_test(install_older_compiler processes projects_test.OlderCompiler)
conclave_python_test(install_configure processes configure_test)
conclave_python_test(install_toolchain processes toolchain_test)
conclave_python_test(install_shipped processes shipped_test)

add_test(NAME install_subprojects COMMAND ${check_install} subdirectory fetch)
add_test(NAME install_dist
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_dist.sh ${CMAKE_CURRENT_BINARY_DIR}/root ${CMAKE_SOURCE_DIR})
# These build Conclave again on all cores, so nothing that watches the clock should run beside them.
set_tests_properties(install_subprojects install_dist PROPERTIES TIMEOUT 1800 RUN_SERIAL ON LABELS long)
