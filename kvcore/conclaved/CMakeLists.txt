# Only the program conclaved needs this, not an embedded server: flags, log, and the service manager.
conclave_room(conclaved
  SOURCES certificate_monitor.cc config_file.cc data_paths.cc
          flag_list.cc flag_values.cc flags.cc given_flags.cc jwt.cc jwt_signature.cc
          log.cc service_manager.cc
  DEPENDS base client front proxy tls transport
  LIBRARIES OpenSSL::Crypto Boost::program_options yaml-cpp ${CONCLAVE_LOG_LIBRARY} nlohmann_json::nlohmann_json
            cpp-jwt::cpp-jwt)
target_compile_definitions(conclave_conclaved PUBLIC CONCLAVE_VERSION="${PROJECT_VERSION}")

conclave_program(conclaved SOURCES main.cc LINKS conclave_conclaved conclave_node)
conclave_optimize_lightly(conclave_conclaved conclaved)
# glibc's allocator takes a tenth of a call's processor time. The sanitizers have allocators of their own.
if(NOT CONCLAVE_SANITIZE)
  target_link_libraries(conclaved PRIVATE PkgConfig::JEMALLOC)
endif()
