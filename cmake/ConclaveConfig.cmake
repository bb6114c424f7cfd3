# find_package(Conclave) for programs that use an install gives Conclave::lock, Conclave::election, Conclave::semaphore,
# Conclave::rollout, Conclave::once, Conclave::registry, Conclave::shards, Conclave::tasks, Conclave::cache,
# Conclave::session and Conclave::client. Conclave::election consists of Conclave::plain_election and Conclave::failover. There is also
# Conclave::embedded, a server inside the program, if its packages are installed: LMDB, libnghttp2, libcrypt and
# zlib. COMPONENTS embedded makes the lack of one an error.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
include(${CMAKE_CURRENT_LIST_DIR}/ConclaveFind.cmake)
conclave_find_protobuf()
if(NOT Protobuf_FOUND)
  find_dependency(Protobuf)
endif()
find_dependency(OpenSSL)
find_dependency(absl CONFIG)
conclave_find_re2()
find_dependency(gRPC CONFIG)
include(${CMAKE_CURRENT_LIST_DIR}/ConclaveClient.cmake)

# The headers refuse a standard library that is too old. Asking them here tells the user before anything is built.
get_target_property(conclave_headers Conclave::base INTERFACE_INCLUDE_DIRECTORIES)
try_compile(conclave_compiles SOURCE_FROM_CONTENT check.cc "#include <conclave/base/check.h>\nint main() {}\n"
  CMAKE_FLAGS "-DINCLUDE_DIRECTORIES=${conclave_headers}" OUTPUT_VARIABLE conclave_errors NO_CACHE)
if(NOT conclave_compiles AND conclave_errors MATCHES "\"(Conclave needs [^\"]*)\"")
  set(Conclave_FOUND FALSE)
  set(Conclave_NOT_FOUND_MESSAGE "${CMAKE_MATCH_1}. The compiler is ${CMAKE_CXX_COMPILER}, version ${CMAKE_CXX_COMPILER_VERSION}.")
  return()
endif()

set(conclave_missing "")
if(EXISTS ${CMAKE_CURRENT_LIST_DIR}/ConclaveEmbedded.cmake)
  conclave_find_server_libraries()
  if(NOT conclave_missing)
    include(${CMAKE_CURRENT_LIST_DIR}/ConclaveEmbedded.cmake)
  endif()
endif()

foreach(component IN LISTS Conclave_FIND_COMPONENTS)
  if(TARGET Conclave::${component})
    set(Conclave_${component}_FOUND TRUE)
  elseif(Conclave_FIND_REQUIRED_${component})
    set(Conclave_FOUND FALSE)
    set(Conclave_NOT_FOUND_MESSAGE "this install of Conclave has no component ${component}")
    if(component STREQUAL "embedded" AND conclave_missing)
      list(JOIN conclave_missing ", " conclave_missing)
      set(Conclave_NOT_FOUND_MESSAGE "the component embedded needs these libraries: ${conclave_missing}")
    endif()
  endif()
endforeach()
