# What a build of Conclave itself chooses. Within another project that project has chosen.
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
include(GNUInstallDirs)
# A build without tests is made to be installed, even in a folder that `make test` has configured before.
option(CONCLAVE_QUICK_BUILD "in a build with tests, optimize less where speed hardly matters, as the preset default does" OFF)
# A level of optimization that a packager has chosen holds for every source.
if(NOT CMAKE_CXX_FLAGS MATCHES "(^| )-O")
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Release, Debug or RelWithDebInfo" FORCE)
  endif()
  if(CONCLAVE_SANITIZE OR (CONCLAVE_QUICK_BUILD AND BUILD_TESTING AND CMAKE_BUILD_TYPE STREQUAL "Release"
                           AND CMAKE_CXX_FLAGS_RELEASE STREQUAL "-O2 -DNDEBUG"))
    set(CONCLAVE_CHOOSES_OPTIMIZATION ON)
  endif()
endif()
# gcc collects its garbage from 128 MB on, which takes a tenth of its time and saves little memory.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1048576>)
# clang refuses a precompiled header unless all sources agree on this flag, which some packages add.
add_compile_options($<$<CXX_COMPILER_ID:Clang>:-pthread>)
# Debian's Abseil includes <ciso646>, which libstdc++ answers with a #warning.
set(CONCLAVE_WARNINGS -Wall -Wextra -Wno-cpp)
option(CONCLAVE_WERROR "make warnings errors, as the preset ci does" OFF)
if(CONCLAVE_WERROR)
  list(APPEND CONCLAVE_WARNINGS -Werror)
endif()

set(CONCLAVE_PEERS_DIR ${PROJECT_BINARY_DIR}/peers/usr/bin CACHE PATH
    "where etcd and etcdctl lie, which tests and benchmarks compare with")
set(CONCLAVE_SANITIZE "" CACHE STRING "address (with undefined), thread, fuzzer (address, for clang's), or empty")
if(CONCLAVE_SANITIZE STREQUAL "address")
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address,undefined)
elseif(CONCLAVE_SANITIZE STREQUAL "thread")
  # Boost.Asio has fences, of which gcc warns that the sanitizer cannot see them.
  add_compile_options(-fsanitize=thread -fno-omit-frame-pointer $<$<CXX_COMPILER_ID:GNU>:-Wno-tsan>)
  add_link_options(-fsanitize=thread)
elseif(CONCLAVE_SANITIZE STREQUAL "fuzzer")
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address,undefined)
elseif(NOT CONCLAVE_SANITIZE STREQUAL "")
  message(FATAL_ERROR "CONCLAVE_SANITIZE is '${CONCLAVE_SANITIZE}'; it takes address, thread or fuzzer")
endif()

if(CONCLAVE_SANITIZE)
  # With instrumented code -O2 takes the compiler twice as long, and the tests are hardly faster.
  set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O1 -g1 -DNDEBUG")
  # gcc's own manual: with sanitizers it warns of uninitialized values where there are none.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
endif()

find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
  # The compiler takes much memory, which it gets faster in large pages, and from jemalloc if it can load that.
  set(allocator LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always)
  execute_process(COMMAND ${CMAKE_COMMAND} -E env ${allocator} ${CMAKE_CXX_COMPILER} --version
    OUTPUT_QUIET ERROR_VARIABLE complaint RESULT_VARIABLE status)
  if(complaint OR status OR DEFINED ENV{LD_PRELOAD})
    set(allocator GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
  endif()
  # ccache cannot tell a GCC behind a script named c++. It would then take a precompiled header from the cache only
  # if the generated headers still have their dates, and so miss every source in a new clone.
  set(compiler_type)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(compiler_type CCACHE_COMPILERTYPE=gcc)
  endif()
  # So that another clone need not compile again what this one has. Without the sloppiness, ccache passes over every
  # source that uses a precompiled header. In depend mode, a miss does not run the preprocessor a second time.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env ${allocator} ${compiler_type}
    CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=true CCACHE_SLOPPINESS=pch_defines,time_macros
    CCACHE_DEPEND=true CCACHE_PCH_EXTSUM=true ${CCACHE_PROGRAM})
endif()

if(CONCLAVE_SHARED AND NOT DEFINED CMAKE_INSTALL_RPATH)
  file(RELATIVE_PATH libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
  set(CMAKE_INSTALL_RPATH $ORIGIN $ORIGIN/${libraries})
endif()
