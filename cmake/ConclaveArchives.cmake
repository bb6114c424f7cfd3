# Archives in the place of shared libraries: some for the command, all for the tarball.

# conclave_archive_of(RESULT target): the archive beside the library that a package's CMake files name.
function(conclave_archive_of result target)
  get_target_property(library ${target} LOCATION)
  string(REGEX REPLACE "\\.so[.0-9]*$" ".a" archive ${library})
  set(${result} ${archive} PARENT_SCOPE)
endfunction()

# conclave_use_only_archives(): changes the packages that this folder has found, for CONCLAVE_STANDALONE.
function(conclave_use_only_archives)
  # This macro has no effect on Linux. With it, the command's sources have the flags of `make package`, and come from ccache.
  set_property(TARGET Boost::program_options APPEND PROPERTY INTERFACE_COMPILE_DEFINITIONS BOOST_PROGRAM_OPTIONS_DYN_LINK)
  get_property(packages DIRECTORY PROPERTY IMPORTED_TARGETS)
  foreach(package IN LISTS packages)
    get_target_property(type ${package} TYPE)
    if(type STREQUAL "SHARED_LIBRARY")
      conclave_archive_of(archive ${package})
      set_target_properties(${package} PROPERTIES IMPORTED_LOCATION ${archive} IMPORTED_LOCATION_NONE ${archive})
    endif()
  endforeach()
  set_property(TARGET re2::re2 PROPERTY INTERFACE_LINK_LIBRARIES ${CONCLAVE_RE2_ARCHIVE})
endfunction()

# re2's package gives linker flags, which would choose the shared library.
find_library(CONCLAVE_RE2_ARCHIVE libre2.a)

# A command that cron or a script starts again and again spends a third of its time in the dynamic loader, on the sixty
# libraries of gRPC, Abseil and Protocol Buffers. So it takes these from their archives, where the system has them all,
# and also the C++ runtime, whose symbols take the loader longest. OpenSSL and the other C libraries stay shared, and get
# the system's updates.
option(CONCLAVE_COMMAND_ARCHIVES "link gRPC and its libraries into the command conclave, which then starts faster" ON)

# conclave_link_archives(PROGRAM target): PROGRAM links `target`, with archives in the place of those libraries.
function(conclave_link_archives program target)
  set(archives ${CONCLAVE_RE2_ARCHIVE})
  set(is_complete ${CONCLAVE_RE2_ARCHIVE})
  conclave_linked_targets(linked ${target})
  foreach(name IN LISTS linked)
    get_target_property(type ${name} TYPE)
    if(type STREQUAL "STATIC_LIBRARY")
      list(APPEND archives $<TARGET_FILE:${name}>)
    elseif(name MATCHES "^(gRPC|absl|protobuf|Boost)::" AND NOT type STREQUAL "INTERFACE_LIBRARY")
      conclave_archive_of(archive ${name})
      list(APPEND archives ${archive})
      if(NOT EXISTS ${archive})
        set(is_complete OFF)
      endif()
    endif()
  endforeach()
  if(CONCLAVE_COMMAND_ARCHIVES AND is_complete AND NOT CONCLAVE_STANDALONE AND NOT CONCLAVE_SHARED AND NOT CONCLAVE_SANITIZE)
    # The shared libraries still follow, but nothing needs them any more.
    target_link_options(${program} PRIVATE LINKER:--as-needed)
    target_link_libraries(${program} PRIVATE -Wl,--start-group ${archives} -Wl,--end-group)
  endif()
  # Also without those archives, the command must start on a machine whose C++ runtime is older than the compiler's.
  if(NOT CONCLAVE_SHARED AND NOT CONCLAVE_SANITIZE AND (CMAKE_CXX_COMPILER_ID STREQUAL "GNU" OR is_complete))
    conclave_link_runtime(${program})
  endif()
  target_link_libraries(${program} PRIVATE ${target})
endfunction()
