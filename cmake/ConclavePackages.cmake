# The packages that Conclave links. CMake looks only for those of the parts that are built.

# Projects that link a room need the packages of the room, too, so their targets are visible everywhere.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)

option(CONCLAVE_STANDALONE "link everything but glibc into the programs: see packaging/" OFF)
if(CONCLAVE_STANDALONE)
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
  set(Boost_USE_STATIC_LIBS ON)
endif()

find_package(Threads REQUIRED)
find_package(Protobuf REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(gRPC CONFIG REQUIRED)
# Threads::Threads already has the flags for threads; re2 would add them to every compiler call again.
set_property(TARGET re2::re2 PROPERTY INTERFACE_COMPILE_OPTIONS)

if(CONCLAVE_SERVER)
  find_package(Boost REQUIRED COMPONENTS program_options)
  find_package(nlohmann_json REQUIRED)
  find_package(cpp-jwt REQUIRED)
  find_package(spdlog REQUIRED)
  find_package(yaml-cpp REQUIRED)
  find_package(ZLIB REQUIRED)
  set(CONCLAVE_LOG_LIBRARY spdlog::spdlog)
  find_package(PkgConfig REQUIRED)
  pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET GLOBAL jemalloc)
  pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET GLOBAL libnghttp2)
  pkg_check_modules(CRYPT REQUIRED IMPORTED_TARGET GLOBAL libxcrypt)
  pkg_check_modules(LMDB REQUIRED IMPORTED_TARGET GLOBAL lmdb)
  pkg_check_modules(LDNS REQUIRED IMPORTED_TARGET GLOBAL ldns)
endif()
if(CONCLAVE_STANDALONE)
  include(${PROJECT_SOURCE_DIR}/packaging/archives.cmake)
endif()
if(CONCLAVE_HAS_TESTS)
  find_package(GTest REQUIRED)
endif()
