# How rooms, tests and programs are built. One function each; a room's own CMakeLists.txt is a list.

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
include(ConclaveBatches)

add_library(conclave_warnings INTERFACE)
target_compile_options(conclave_warnings INTERFACE ${CONCLAVE_WARNINGS})

# Users write #include <conclave/lock/mutex.h>. The tree mirrors it: build/include/conclave/<room> is a
# link to the room's folder, so that the same line works here and against an install.
set(CONCLAVE_INCLUDE_DIR ${PROJECT_BINARY_DIR}/include)
file(MAKE_DIRECTORY ${CONCLAVE_INCLUDE_DIR}/conclave)

function(conclave_add_rooms)
  foreach(folder IN LISTS ARGN)
    get_filename_component(room ${folder} NAME)
    if(EXISTS ${PROJECT_SOURCE_DIR}/${folder}/CMakeLists.txt)
      file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${folder} ${CONCLAVE_INCLUDE_DIR}/conclave/${room} SYMBOLIC)
      add_subdirectory(${folder})
    endif()
  endforeach()
endfunction()

# conclave_room(NAME SOURCES a.cc … [DEPENDS room …] [LIBRARIES target …] [PUBLIC_HEADERS a.h …])
# PUBLIC_HEADERS are what an install gives to users, as <conclave/FOLDER/a.h>.
function(conclave_room name)
  cmake_parse_arguments(ROOM "" "" "SOURCES;DEPENDS;LIBRARIES;PUBLIC_HEADERS" ${ARGN})
  if(CONCLAVE_SHARED AND name IN_LIST CONCLAVE_CLIENT_ROOMS)
    add_library(conclave_${name} SHARED)
    # A later release keeps the source interface, but not the binary one.
    set_target_properties(conclave_${name} PROPERTIES DEFINE_SYMBOL ""
      VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  else()
    add_library(conclave_${name} STATIC)
  endif()
  conclave_batch(conclave_${name} ${ROOM_SOURCES})
  add_library(Conclave::${name} ALIAS conclave_${name})
  target_include_directories(conclave_${name} PUBLIC
    $<BUILD_INTERFACE:${CONCLAVE_INCLUDE_DIR}> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_options(conclave_${name} PRIVATE ${CONCLAVE_WARNINGS})
  # The public headers stay within C++20, because users compile them with their own flags.
  target_compile_features(conclave_${name} PUBLIC cxx_std_20)
  foreach(room IN LISTS ROOM_DEPENDS)
    target_link_libraries(conclave_${name} PUBLIC conclave_${room})
  endforeach()
  target_link_libraries(conclave_${name} PUBLIC ${ROOM_LIBRARIES} Threads::Threads)
  if(PROJECT_IS_TOP_LEVEL)
    get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
    install(FILES ${ROOM_PUBLIC_HEADERS} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/conclave/${folder} COMPONENT library)
  endif()
endfunction()

# conclave_program(NAME SOURCES a.cc … LINKS target …): lands in build/bin.
function(conclave_program name)
  cmake_parse_arguments(PROGRAM "" "" "SOURCES;LINKS" ${ARGN})
  add_executable(${name})
  conclave_batch(${name} ${PROGRAM_SOURCES})
  target_link_libraries(${name} PRIVATE conclave_warnings ${PROGRAM_LINKS})
endfunction()

# conclave_link_runtime(PROGRAM): links the C++ runtime statically, if the system has its archives.
function(conclave_link_runtime program)
  include(CheckLinkerFlag)
  check_linker_flag(CXX "-static-libstdc++;-static-libgcc" CONCLAVE_HAS_RUNTIME_ARCHIVES)
  if(CONCLAVE_HAS_RUNTIME_ARCHIVES)
    target_link_options(${program} PRIVATE -static-libstdc++ -static-libgcc)
  endif()
endfunction()

# conclave_linked_targets(RESULT target): the target, and all that it links, directly or not.
function(conclave_linked_targets result target)
  get_target_property(waiting ${target} LINK_LIBRARIES)
  set(found ${target})
  while(NOT "${waiting}" STREQUAL "")
    list(POP_FRONT waiting name)
    string(REGEX REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1" name "${name}")
    if(TARGET "${name}" AND NOT name IN_LIST found)
      list(APPEND found ${name})
      get_target_property(more ${name} INTERFACE_LINK_LIBRARIES)
      list(APPEND waiting ${more})
    endif()
  endwhile()
  set(${result} ${found} PARENT_SCOPE)
endfunction()

# conclave_optimize_lightly(target …): for code that waits more than it computes. -O1 takes a quarter less time to
# compile than -O2.
function(conclave_optimize_lightly)
  if(NOT CONCLAVE_CHOOSES_OPTIMIZATION)
    return()
  endif()
  foreach(target IN LISTS ARGN)
    target_compile_options(${target} PRIVATE -O1)
    set_target_properties(${target} PROPERTIES CONCLAVE_OPTIMIZATION light)
  endforeach()
endfunction()

# conclave_optimize_barely(target …): for code that runs only a few times a second, at most. -Og takes a quarter
# less time again, and accepts the precompiled header of -O1. At this level gcc sees uninitialized values where there
# are none.
function(conclave_optimize_barely)
  conclave_optimize_lightly(${ARGN})
  if(CONCLAVE_CHOOSES_OPTIMIZATION AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    foreach(target IN LISTS ARGN)
      target_compile_options(${target} PRIVATE -Og -Wno-maybe-uninitialized)
    endforeach()
  endif()
endfunction()

# conclave_optimize_not(target): for tests that take longer to compile than to run. -O0 takes two thirds of the time
# of -O1.
function(conclave_optimize_not target)
  target_compile_options(${target} PRIVATE -O0)
  # Without this flag, std::move and std::forward become a function for each type. The tools that are built on clang
  # refuse it, as they refuse the precompiled headers.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
    target_compile_options(${target} PRIVATE -ffold-simple-inlines)
  endif()
  set_target_properties(${target} PROPERTIES CONCLAVE_OPTIMIZATION none)
endfunction()

# conclave_test_library(NAME SOURCES a.cc … LINKS target …): code that several test programs share.
function(conclave_test_library name)
  cmake_parse_arguments(LIBRARY "" "" "SOURCES;LINKS" ${ARGN})
  add_library(${name} STATIC)
  conclave_batch(${name} ${LIBRARY_SOURCES})
  target_include_directories(${name} PUBLIC ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE conclave_warnings PUBLIC ${LIBRARY_LINKS})
  conclave_optimize_lightly(${name})
endfunction()

# conclave_test(NAME SOURCES a_test.cc … LINKS target … [LABELS label …] [APART Suite.Case …] [TIMEOUT seconds])
# Label quick: `make test` runs it. It must not skip, need root or a partner, or depend on the machine's speed. Cases that
# do are listed after APART, and become the test NAME_apart, which `make test-all` runs.
# Label core: rooms without gRPC, which `make asan` and `make tsan` run under the sanitizers.
# One ctest entry a program: GoogleTest's own cases run in one process, which keeps ctest quick.
function(conclave_test name)
  cmake_parse_arguments(TEST "" "TIMEOUT" "SOURCES;LINKS;LABELS;APART" ${ARGN})
  add_executable(${name} $<TARGET_OBJECTS:costly_checks>)
  conclave_batch(${name} ${TEST_SOURCES})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE conclave_warnings ${TEST_LINKS} GTest::gmock GTest::gtest_main)
  if(sim IN_LIST TEST_LABELS OR (CONCLAVE_SANITIZE AND core IN_LIST TEST_LABELS))
    conclave_optimize_lightly(${name})
  else()
    conclave_optimize_not(${name})
  endif()
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  if(NOT TEST_TIMEOUT)
    set(TEST_TIMEOUT 120)
  endif()
  # The limit only ends a test that hangs. A busy machine, a sanitizer or an emulator must not reach it.
  math(EXPR TEST_TIMEOUT "${TEST_TIMEOUT} * 5")
  if(CMAKE_CROSSCOMPILING_EMULATOR)
    math(EXPR TEST_TIMEOUT "${TEST_TIMEOUT} * 4")
  endif()
  foreach(label IN LISTS TEST_LABELS)
    set_property(GLOBAL APPEND PROPERTY CONCLAVE_TESTS_${label} ${name})
  endforeach()
  if(TEST_APART)
    list(JOIN TEST_APART : apart)
    add_test(NAME ${name} COMMAND ${name} --gtest_filter=-${apart})
    add_test(NAME ${name}_apart COMMAND ${name} --gtest_filter=${apart})
    set(labels ${TEST_LABELS})
    list(REMOVE_ITEM labels quick)
    set_tests_properties(${name}_apart PROPERTIES TIMEOUT ${TEST_TIMEOUT} LABELS "${labels}")
  else()
    add_test(NAME ${name} COMMAND ${name})
  endif()
  set_tests_properties(${name} PROPERTIES TIMEOUT ${TEST_TIMEOUT} LABELS "${TEST_LABELS}")
endfunction()

# conclave_python_test(NAME LABEL module[.Class] …): tests in this folder, on tests/support/rig.py.
# One whose program is missing says that it is skipped, and scripts/run_tests.py then fails the run.
function(conclave_python_test name label)
  add_test(NAME ${name} COMMAND python3 -B -m unittest -v ${ARGN} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set(environment CONCLAVE_BIN=$<TARGET_FILE_DIR:conclave> CONCLAVE_PEERS=${CONCLAVE_PEERS_DIR}
      PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support)
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 1800 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "${environment}")
endfunction()
