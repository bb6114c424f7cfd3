# Finds the libraries that systems describe in different ways. Both the build and an install use this file.

# A current gRPC needs Protobuf's own CMake files, and stops if CMake's module has defined a part of their targets.
# Debian's Protobuf has no such files.
macro(conclave_find_protobuf)
  if(TARGET protobuf::libprotobuf)
    set(Protobuf_FOUND TRUE)
  else()
    find_package(Protobuf CONFIG QUIET)
    if(NOT Protobuf_FOUND)
      find_package(Protobuf MODULE QUIET)
    endif()
  endif()
endmacro()

# conclave_find_c_library(NAME module header library): defines the target PkgConfig::NAME, also if the library has no
# file for pkg-config. If the library is missing, the module's name is appended to the list conclave_missing.
function(conclave_find_c_library name module header library)
  find_package(PkgConfig QUIET)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${name} QUIET IMPORTED_TARGET GLOBAL ${module})
  endif()
  if(TARGET PkgConfig::${name})
    return()
  endif()
  find_path(CONCLAVE_${name}_INCLUDE_DIR ${header})
  find_library(CONCLAVE_${name}_LIBRARY ${library})
  if(CONCLAVE_${name}_INCLUDE_DIR AND CONCLAVE_${name}_LIBRARY)
    add_library(PkgConfig::${name} INTERFACE IMPORTED GLOBAL)
    target_include_directories(PkgConfig::${name} INTERFACE ${CONCLAVE_${name}_INCLUDE_DIR})
    target_link_libraries(PkgConfig::${name} INTERFACE ${CONCLAVE_${name}_LIBRARY})
  else()
    set(conclave_missing ${conclave_missing} ${module} PARENT_SCOPE)
  endif()
endfunction()

# What a server needs beyond the client's libraries, even inside another program.
macro(conclave_find_server_libraries)
  find_package(ZLIB QUIET)
  if(NOT ZLIB_FOUND)
    list(APPEND conclave_missing zlib)
  endif()
  conclave_find_c_library(CRYPT libxcrypt crypt.h crypt)
  conclave_find_c_library(LMDB lmdb lmdb.h lmdb)
  conclave_find_c_library(NGHTTP2 libnghttp2 nghttp2/nghttp2.h nghttp2)
endmacro()
