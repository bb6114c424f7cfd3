conclave_room(setup
  SOURCES authority.cc bundle.cc changes.cc diagnosis.cc install.cc install_plan.cc issuing.cc rights.cc settings_file.cc
  DEPENDS base api client session registry runner tls
  LIBRARIES OpenSSL::Crypto)
conclave_optimize_lightly(conclave_setup)
