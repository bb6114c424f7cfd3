conclave_test(catalog_test SOURCES agent_test.cc catalog_test.cc LINKS conclave_catalog)
