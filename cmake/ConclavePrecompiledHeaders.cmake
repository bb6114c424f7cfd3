# Nearly all lines that the compiler reads are headers of the system or of protoc. They are parsed once here, and each
# target loads the result. gcc accepts a precompiled header only under the options with which it was made, so there is
# one for each level of optimization.
#
# A header belongs here only if most sources include it. Each source instantiates again the templates that these
# headers use, and for nlohmann/json that costs more than parsing it where it is needed.
#
# A source that lacks an #include may compile all the same. `make lint` reads the sources without these headers.
# So do other tools that are built on clang, if they get -DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON.
set(CONCLAVE_COMMON_HEADERS algorithm array atomic charconv chrono cmath condition_variable deque filesystem fstream
  functional future list map memory mutex numeric optional random set span sstream stop_token string thread
  unordered_map unordered_set variant vector conclave/api/auth.pb.h conclave/api/rpc.pb.h)

# conclave_add_precompiled_header(NAME LEVEL): a target that only holds the header.
function(conclave_add_precompiled_header name level)
  set(source ${PROJECT_BINARY_DIR}/precompiled/empty.cc)
  file(CONFIGURE OUTPUT ${source} CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${source})
  target_include_directories(${name} SYSTEM PRIVATE ${PROJECT_BINARY_DIR}/generated)
  target_link_libraries(${name} PRIVATE protobuf::libprotobuf)
  add_dependencies(${name} conclave_api_sources)
  set(headers ${CONCLAVE_COMMON_HEADERS})
  if(level STREQUAL "none")
    list(APPEND headers gmock/gmock.h gtest/gtest.h)
    target_link_libraries(${name} PRIVATE GTest::gmock)
    conclave_optimize_not(${name})
  elseif(level STREQUAL "light")
    conclave_optimize_lightly(${name})
  endif()
  list(TRANSFORM headers REPLACE "(.+)" "<\\1>")
  target_precompile_headers(${name} PRIVATE ${headers})
  # Otherwise clang refuses a header that comes from ccache.
  target_compile_options(${name} PRIVATE "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")

  # ccache reads this checksum for each source, instead of the header's 140 MB.
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${name}.dir)
  set(file cmake_pch.hxx${CMAKE_PCH_EXTENSION})
  add_custom_command(OUTPUT ${folder}/${file}.sum DEPENDS ${name} ${folder}/${file}
    COMMAND ${CMAKE_COMMAND} -E md5sum ${file} > ${file}.sum WORKING_DIRECTORY ${folder})
  add_custom_target(${name}_checksum DEPENDS ${folder}/${file}.sum)
endfunction()

# conclave_precompile_headers(folder): for all targets in and below the folder, which must be complete by then.
function(conclave_precompile_headers folder)
  get_property(targets DIRECTORY ${folder} PROPERTY BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(NOT type MATCHES "^(STATIC_LIBRARY|SHARED_LIBRARY|EXECUTABLE)$" AND NOT target MATCHES "^planted_")
      continue()
    endif()
    get_target_property(level ${target} CONCLAVE_OPTIMIZATION)
    if(NOT level)
      set(level full)
    endif()
    set(header conclave_precompiled_${level})
    if(NOT TARGET ${header})
      conclave_add_precompiled_header(${header} ${level})
    endif()
    target_precompile_headers(${target} REUSE_FROM ${header})
    add_dependencies(${target} ${header}_checksum)
    if(type STREQUAL "EXECUTABLE")
      # CMake would choose -fPIE, but the header was made with -fPIC.
      set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
      target_compile_options(${target} PRIVATE -fPIC)
    endif()
  endforeach()
  get_property(folders DIRECTORY ${folder} PROPERTY SUBDIRECTORIES)
  foreach(below IN LISTS folders)
    conclave_precompile_headers(${below})
  endforeach()
endfunction()
