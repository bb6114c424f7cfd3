# find_package(Conclave) for programs that use an install gives Conclave::lock, Conclave::election, Conclave::semaphore,
# Conclave::once, Conclave::registry, Conclave::shards, Conclave::session and Conclave::client. With COMPONENTS embedded
# there is also Conclave::embedded, a server inside the program, which needs LMDB, OpenSSL, libnghttp2, libcrypt and zlib.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(Protobuf)
find_dependency(OpenSSL)
find_dependency(gRPC CONFIG)
include(${CMAKE_CURRENT_LIST_DIR}/ConclaveClient.cmake)

if("embedded" IN_LIST Conclave_FIND_COMPONENTS AND EXISTS ${CMAKE_CURRENT_LIST_DIR}/ConclaveEmbedded.cmake)
  find_dependency(ZLIB)
  find_dependency(PkgConfig)
  pkg_check_modules(CRYPT REQUIRED IMPORTED_TARGET libxcrypt)
  pkg_check_modules(LMDB REQUIRED IMPORTED_TARGET lmdb)
  pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
  include(${CMAKE_CURRENT_LIST_DIR}/ConclaveEmbedded.cmake)
endif()

foreach(component IN LISTS Conclave_FIND_COMPONENTS)
  if(TARGET Conclave::${component})
    set(Conclave_${component}_FOUND TRUE)
  elseif(Conclave_FIND_REQUIRED_${component})
    set(Conclave_FOUND FALSE)
    set(Conclave_NOT_FOUND_MESSAGE "this install of Conclave has no component ${component}")
  endif()
endforeach()
