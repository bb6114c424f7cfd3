conclave_test(console_test SOURCES console_test.cc silence_kinds_test.cc silence_test.cc LINKS conclave_console)
