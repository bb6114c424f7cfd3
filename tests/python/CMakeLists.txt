# `conclave pipe` and the Python package, with real processes.
if(CONCLAVE_SANITIZE)
  conclave_python_test(python_protocol processes protocol_test)
  return()
endif()
add_executable(lock_counter lock_counter.cc)
target_link_libraries(lock_counter PRIVATE conclave_warnings conclave_lock conclave_client)
conclave_optimize_not(lock_counter)

conclave_python_test(python_protocol processes protocol_test)
conclave_python_test(python_package processes package_test.Package)
conclave_python_test(python_wheel processes install_test.Wheel)
conclave_python_test(python_exclusion processes bad_days_test.Exclusion)
conclave_python_test(python_bad_days long bad_days_test.BadDays)
conclave_python_test(python_on_etcd long package_test.PackageOnEtcd bad_days_test.ExclusionOnEtcd
  bad_days_test.BadDaysOnEtcd)
conclave_python_test(python_settings long settings_test)
conclave_python_test(python_install long install_test.Source)
