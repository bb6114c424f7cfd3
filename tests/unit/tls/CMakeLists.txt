conclave_test(tls_test
  SOURCES chain_test.cc cipher_suites_test.cc client_rules_test.cc
  LINKS conclave_tls)
