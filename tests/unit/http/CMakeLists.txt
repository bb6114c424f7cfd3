conclave_test(http_server_test SOURCES request_reader_test.cc role_check_test.cc server_test.cc LINKS conclave_http)
