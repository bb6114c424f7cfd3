conclave_test(properties_test SOURCES lists_test.cc records_test.cc texts_test.cc LINKS conclave_cli)
