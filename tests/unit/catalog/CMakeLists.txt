conclave_test(catalog_test SOURCES catalog_test.cc LINKS conclave_catalog)
