conclave_test(xds_test SOURCES ads_test.cc LINKS conclave_xds)
