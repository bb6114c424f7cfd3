# The node: the replica object on its threads.
conclave_room(server
  SOURCES core_thread.cc core_thread_answers.cc core_thread_calls.cc core_thread_driving.cc
          data_directory.cc identity.cc node.cc node_threads.cc password_thread.cc passwords.cc peer_links.cc replica_metrics.cc restore.cc sha256.cc
          member_start.cc
  DEPENDS base api front replica wal lmdb transport
  LIBRARIES OpenSSL::Crypto PkgConfig::CRYPT)

# Only the program conclaved needs this, not an embedded server: flags, log, and the service manager.
conclave_room(server_flags
  SOURCES auto_tls.cc config_file.cc flag_list.cc flag_values.cc flags.cc given_flags.cc jwt.cc jwt_signature.cc
          log.cc service_manager.cc
  DEPENDS base client front proxy tls transport
  LIBRARIES OpenSSL::Crypto Boost::program_options yaml-cpp ${CONCLAVE_LOG_LIBRARY} nlohmann_json::nlohmann_json
            cpp-jwt::cpp-jwt)
target_compile_definitions(conclave_server_flags PUBLIC CONCLAVE_VERSION="${PROJECT_VERSION}")
conclave_optimize_lightly(conclave_server_flags)

conclave_program(conclaved SOURCES main.cc LINKS conclave_server_flags conclave_server
                 absl::synchronization)
# glibc's allocator takes a tenth of a call's processor time. The sanitizers have allocators of their own.
if(NOT CONCLAVE_SANITIZE)
  target_link_libraries(conclaved PRIVATE PkgConfig::JEMALLOC)
endif()
