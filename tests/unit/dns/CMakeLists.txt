conclave_test(dns_test SOURCES server_test.cc zone_test.cc LINKS conclave_dns)
