# What the Debian packages bring, and the packages themselves in a fresh system.
conclave_python_test(packaging_completion processes completion_test)
conclave_python_test(packaging_files processes files_test)
conclave_python_test(packaging_apt_upgrade processes apt_upgrade_test)
if(NOT CONCLAVE_SANITIZE)
  add_test(NAME packaging_debian COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_packages.sh ${CMAKE_BINARY_DIR})
  add_test(NAME packaging_from_patroni COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/from_patroni.sh ${CMAKE_BINARY_DIR})
  add_test(NAME packaging_secure_site COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/secure_site.sh ${CMAKE_BINARY_DIR})
  add_test(NAME packaging_bad_day COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/bad_day.sh ${CMAKE_BINARY_DIR})
  add_test(NAME packaging_patch_day COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/patch_day.sh ${CMAKE_BINARY_DIR})
  set_tests_properties(packaging_bad_day packaging_patch_day packaging_secure_site packaging_debian packaging_from_patroni
    PROPERTIES LABELS long TIMEOUT 1800 SKIP_RETURN_CODE 77)
endif()
