# `conclave pipe` and the Python package, with real processes.
conclave_program(lock_counter SOURCES lock_counter.cc LINKS conclave_lock conclave_client)

conclave_python_test(python_protocol processes protocol_test)
conclave_python_test(python_package processes package_test.Package)
conclave_python_test(python_wheel processes install_test.Wheel)
conclave_python_test(python_exclusion processes bad_days_test.Exclusion)
conclave_python_test(python_bad_days long bad_days_test.BadDays)
conclave_python_test(python_on_etcd long package_test.PackageOnEtcd bad_days_test.ExclusionOnEtcd
  bad_days_test.BadDaysOnEtcd)
conclave_python_test(python_settings long settings_test)
conclave_python_test(python_install long install_test.Source)
conclave_python_test(python_applications processes applications_test)
