conclave_room(tls
  SOURCES certificates.cc chain.cc cipher_suites.cc common_name.cc client_certificates.cc client_check.cc client_rules.cc files.cc
          revocation.cc revocation_gate.cc self_signed.cc server_context.cc shared_key_session.cc tls_socket.cc validity.cc
  DEPENDS base
  LIBRARIES OpenSSL::SSL)
conclave_optimize_lightly(conclave_tls)
