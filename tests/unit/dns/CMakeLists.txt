conclave_test(dns_test SOURCES zone_test.cc LINKS conclave_dns)
