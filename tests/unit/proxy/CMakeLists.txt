conclave_test(proxy_unit_test
  SOURCES core_test.cc outage_test.cc pretend_store.cc relayed_test.cc sharing_test.cc
  LINKS conclave_proxy)
