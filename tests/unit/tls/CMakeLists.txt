conclave_test(tls_test
  SOURCES certificates_test.cc chain_test.cc cipher_suites_test.cc client_rules_test.cc revocation_test.cc
  LINKS conclave_tls)
