# Only the program conclaved needs this, not an embedded server: flags, log, and the service manager.
conclave_room(conclaved
  SOURCES certificate_monitor.cc config_file.cc data_paths.cc
          flag_list.cc flag_values.cc flags.cc given_flags.cc jwt.cc jwt_signature.cc
          log.cc revocation_keeper.cc service_manager.cc waiting_handler.cc
  DEPENDS base client front proxy tls transport wal
  LIBRARIES OpenSSL::Crypto Boost::program_options yaml-cpp::yaml-cpp nlohmann_json::nlohmann_json)
target_include_directories(conclave_conclaved SYSTEM PUBLIC ${CONCLAVE_JWT_INCLUDE_DIR})
target_compile_definitions(conclave_conclaved PUBLIC CONCLAVE_VERSION="${PROJECT_VERSION}")
if(gRPC_VERSION VERSION_GREATER_EQUAL 1.65)
  target_compile_definitions(conclave_conclaved PRIVATE CONCLAVE_GRPC_LOGS_TO_ABSEIL)
  target_link_libraries(conclave_conclaved PRIVATE absl::log_globals absl::log_initialize absl::log_sink_registry)
endif()

conclave_program(conclaved SOURCES main.cc LINKS conclave_conclaved conclave_node)
conclave_optimize_barely(conclave_conclaved conclaved)
# glibc's allocator takes a tenth of a call's processor time. The sanitizers have allocators of their own.
if(NOT CONCLAVE_SANITIZE)
  target_link_libraries(conclaved PRIVATE PkgConfig::JEMALLOC)
endif()
# The machine that runs the server may have an older C++ runtime than the compiler that has built it.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT CONCLAVE_SANITIZE AND NOT CONCLAVE_SHARED)
  conclave_link_runtime(conclaved)
endif()
