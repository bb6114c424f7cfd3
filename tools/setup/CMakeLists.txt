conclave_room(setup
  SOURCES authority.cc bundle.cc changes.cc diagnosis.cc install.cc install_plan.cc issuing.cc permissions.cc settings_file.cc
          issuer.cc member_responses.cc members.cc membership_plan.cc revocation_follower.cc revocation_plan.cc revoking.cc
          restore.cc restore_plan.cc
  DEPENDS base api client machine session registry runner tls wal lmdb replica transport node
  LIBRARIES OpenSSL::Crypto)
conclave_optimize_barely(conclave_setup)
