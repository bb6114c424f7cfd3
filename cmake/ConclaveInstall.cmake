# An install has the command, the server and, for find_package(Conclave), the libraries. These are in two parts, so
# that a program that only locks needs none of the packages that a server does.
include(CMakePackageConfigHelpers)

function(conclave_install_rooms part)
  foreach(room IN LISTS ARGN)
    set_target_properties(conclave_${room} PROPERTIES EXPORT_NAME ${room})
    install(TARGETS conclave_${room} EXPORT Conclave${part} ARCHIVE DESTINATION lib/conclave COMPONENT library)
  endforeach()
  install(EXPORT Conclave${part} NAMESPACE Conclave:: DESTINATION lib/cmake/Conclave COMPONENT library)
endfunction()

set(client_rooms base api store client machine session lock election semaphore registry rollout once shards)
conclave_install_rooms(Client ${client_rooms})
if(CONCLAVE_SERVER)
  conclave_install_rooms(Embedded raft mvcc lease auth watch replica wal lmdb tls listener front transport transport_grpc
                         etcd_snapshot node server embedded)
  install(TARGETS conclaved conclave RUNTIME DESTINATION bin COMPONENT programs)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/hooks DESTINATION share/conclave USE_SOURCE_PERMISSIONS COMPONENT programs)
endif()

# What was written against a release builds with every later one.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/ConclaveConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_SOURCE_DIR}/cmake/ConclaveConfig.cmake ${PROJECT_BINARY_DIR}/ConclaveConfigVersion.cmake
        DESTINATION lib/cmake/Conclave COMPONENT library)

# The linker wants each archive before those that it needs.
list(REVERSE client_rooms)
list(TRANSFORM client_rooms PREPEND -lconclave_)
list(JOIN client_rooms " " client_archives)
configure_file(${PROJECT_SOURCE_DIR}/cmake/conclave.pc.in ${PROJECT_BINARY_DIR}/conclave.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/conclave.pc DESTINATION lib/pkgconfig COMPONENT library)
