# An install has the command, the server and, for find_package(Conclave), the libraries. These are in two parts, so
# that a program that only locks needs none of the packages that a server does.
include(CMakePackageConfigHelpers)

function(conclave_install_rooms part)
  foreach(room IN LISTS ARGN)
    set_target_properties(conclave_${room} PROPERTIES EXPORT_NAME ${room})
    install(TARGETS conclave_${room} EXPORT Conclave${part}
            ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR}/conclave COMPONENT library LIBRARY COMPONENT library)
  endforeach()
  install(EXPORT Conclave${part} NAMESPACE Conclave:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/Conclave COMPONENT library)
endfunction()

set(client_rooms ${CONCLAVE_CLIENT_ROOMS})
conclave_install_rooms(Client ${client_rooms} election)
if(CONCLAVE_SERVER)
  conclave_install_rooms(Embedded raft mvcc lease auth watch replica wal lmdb tls listener front transport transport_grpc
                         etcd_snapshot node embedded)
  install(TARGETS conclaved RUNTIME COMPONENT programs)
endif()
if(CONCLAVE_HAS_COMMAND)
  install(TARGETS conclave RUNTIME COMPONENT programs)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/hooks DESTINATION ${CMAKE_INSTALL_DATADIR}/conclave
          USE_SOURCE_PERMISSIONS COMPONENT programs REGEX "/redis/periodic[.]sh$" EXCLUDE)
  # In the source, that file is a link. A copy lets each folder of hooks work by itself.
  install(FILES ${PROJECT_SOURCE_DIR}/hooks/postgresql/periodic.sh DESTINATION ${CMAKE_INSTALL_DATADIR}/conclave/hooks/redis
          COMPONENT programs)
endif()

# A program that asks for a release also accepts the later ones.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/ConclaveConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_SOURCE_DIR}/cmake/ConclaveConfig.cmake ${PROJECT_SOURCE_DIR}/cmake/ConclaveFind.cmake
              ${PROJECT_BINARY_DIR}/ConclaveConfigVersion.cmake
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/Conclave COMPONENT library)

# The linker wants each archive before those that it needs.
list(REVERSE client_rooms)
list(TRANSFORM client_rooms PREPEND -lconclave_)
list(JOIN client_rooms " " client_archives)
set(library_folder ${CMAKE_INSTALL_FULL_LIBDIR})
if(NOT CONCLAVE_SHARED)
  string(APPEND library_folder /conclave)
endif()
# The file has only relative paths, so that an install can be moved.
file(RELATIVE_PATH pc_prefix ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX}/)
string(REGEX REPLACE "/$" "" pc_prefix ${pc_prefix})
file(RELATIVE_PATH pc_libraries ${CMAKE_INSTALL_PREFIX}/ ${library_folder})
file(RELATIVE_PATH pc_headers ${CMAKE_INSTALL_PREFIX}/ ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(${PROJECT_SOURCE_DIR}/cmake/conclave.pc.in ${PROJECT_BINARY_DIR}/conclave.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/conclave.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT library)
