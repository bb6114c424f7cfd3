cmake_minimum_required(VERSION 4.4)
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  # Only a default, which has to be set before project() sets -O3. CONCLAVE_CHECK stays on in every build.
  set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG" CACHE STRING "Flags used by the CXX compiler during RELEASE builds.")
endif()
project(conclave VERSION 0.12.0 LANGUAGES CXX)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "Conclave needs GCC 16 or later, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}. "
    "docs/install.md says how to get it.")
endif()

# Within another project only the rooms below are built, and of these what that project links.
option(CONCLAVE_SERVER "the server, the command and Conclave::embedded; these need LMDB and Boost"
  ${PROJECT_IS_TOP_LEVEL})
option(CONCLAVE_CORE_ONLY "only the server, the client and the four recipes; no command, failover or rollouts" OFF)
set(CONCLAVE_HAS_COMMAND OFF)
if(CONCLAVE_SERVER AND NOT CONCLAVE_CORE_ONLY)
  set(CONCLAVE_HAS_COMMAND ON)
endif()
list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
set(CONCLAVE_HAS_TESTS OFF)
# Another project's BUILD_SHARED_LIBS does not count, because that project would not install our libraries.
option(CONCLAVE_SHARED "build the client and the recipes as shared libraries" OFF)
if(PROJECT_IS_TOP_LEVEL AND BUILD_SHARED_LIBS)
  set(CONCLAVE_SHARED ON)
endif()
set(CONCLAVE_CLIENT_ROOMS base api store client machine session lock plain_election semaphore registry cache)
if(NOT CONCLAVE_CORE_ONLY)
  list(APPEND CONCLAVE_CLIENT_ROOMS failover rollout once shards tasks)
endif()
if(PROJECT_IS_TOP_LEVEL)
  option(BUILD_TESTING "tests, benchmarks and demos, all of which need the server" ON)
  include(ConclaveSettings)
  if(BUILD_TESTING AND CONCLAVE_SERVER)
    set(CONCLAVE_HAS_TESTS ON)
  endif()
endif()
include(ConclavePackages)
include(ConclaveBuild)

# The rooms, in the order in which they depend on each other: a room's DEPENDS list is its permission
# list, and tests/system/style/check_tree.py holds the #include lines against it.
conclave_add_rooms(
  common/base
  common/api
  common/store
  client
  recipes/machine
  recipes/session
  recipes/lock
  recipes/election
  recipes/semaphore
  recipes/registry
  recipes/cache
)
# Users link a recipe alone, and get the client with it. Here the recipes do without, so that their tests need no gRPC.
if(PROJECT_IS_TOP_LEVEL)
  target_link_libraries(conclave_session INTERFACE $<INSTALL_INTERFACE:Conclave::client>)
else()
  target_link_libraries(conclave_session INTERFACE conclave_client)
endif()
if(CONCLAVE_SERVER)
  conclave_add_rooms(
    kvcore/raft
    kvcore/mvcc
    kvcore/lease
    kvcore/auth
    kvcore/watch
    kvcore/replica
    kvcore/etcd_snapshot
    kvcore/wal
    kvcore/lmdb
    kvcore/tls
    kvcore/listener
    kvcore/front
    kvcore/transport
    kvcore/node
    kvcore/proxy
    kvcore/conclaved
    kvcore/embedded
  )
endif()

# The rooms above are the core. Those below are built on it.
add_library(conclave_election INTERFACE)
add_library(Conclave::election ALIAS conclave_election)
target_link_libraries(conclave_election INTERFACE conclave_plain_election)
if(NOT CONCLAVE_CORE_ONLY)
  conclave_add_rooms(recipes/failover recipes/rollout recipes/once recipes/shards recipes/tasks)
  # docs/library.md promises failover with this target.
  target_link_libraries(conclave_election INTERFACE conclave_failover)
elseif(CONCLAVE_HAS_TESTS)
  # The simulations use shards as one of their loads. The core's install leaves them out.
  conclave_add_rooms(recipes/shards)
  set_property(DIRECTORY recipes/shards PROPERTY EXCLUDE_FROM_ALL ON)
endif()
if(CONCLAVE_HAS_COMMAND)
  conclave_add_rooms(
    tools/inspect
    tools/runner
    tools/bridges/http
    tools/bridges/catalog
    tools/bridges/fleetlock
    tools/bridges/dns
    tools/bridges/mirror
    tools/bridges/pipe
    tools/bridges/render
    tools/bridges/xds
    tools/console
    tools/setup
    tools/cli
  )
endif()
if(CONCLAVE_STANDALONE)
  add_subdirectory(packaging)
endif()

if(PROJECT_IS_TOP_LEVEL)
  include(ConclaveInstall)
else()
  set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON)
endif()
if(CONCLAVE_HAS_TESTS)
  enable_testing()
  if(CONCLAVE_HAS_COMMAND)
    conclave_add_rooms(demos/play demos/tour demos/master_slave demos/os_upgrade demos/api_gateway demos/batch bench
      packaging/reference)
  endif()
  add_subdirectory(tests)
endif()
if(PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID MATCHES "^(GNU|Clang)$" AND NOT CONCLAVE_SANITIZE STREQUAL "fuzzer"
   AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS AND NOT CMAKE_CONFIGURATION_TYPES)
  include(ConclavePrecompiledHeaders)
  conclave_precompile_headers(${PROJECT_SOURCE_DIR})
endif()
