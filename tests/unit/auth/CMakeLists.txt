conclave_test(auth_test
  SOURCES accounts_test.cc key_spans_test.cc needs_test.cc rights_test.cc tokens_test.cc
  LINKS conclave_auth
  LABELS core quick)
