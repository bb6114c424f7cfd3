# The recipes against the etcd that Debian packages and against our own server, beside etcdctl.
conclave_test(recipes_etcd_test
  SOURCES cache_test.cc recipes_etcd_test.cc
  LINKS conclave_cache conclave_client conclave_lock conclave_plain_election
  LABELS etcd
  TIMEOUT 300)
target_compile_definitions(recipes_etcd_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
add_dependencies(recipes_etcd_test conclaved)
add_test(NAME recipes_conclaved_test COMMAND recipes_etcd_test)
set_tests_properties(recipes_conclaved_test PROPERTIES TIMEOUT 900 LABELS processes
  ENVIRONMENT "CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>")
add_test(NAME recipes_conclaved_members_test COMMAND recipes_etcd_test)
set_tests_properties(recipes_conclaved_members_test PROPERTIES TIMEOUT 900 LABELS processes
  ENVIRONMENT "CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>;CONCLAVE_TEST_MEMBERS=3")
# The recipes on three members whose leader is killed.
conclave_test(recipes_cluster_test
  SOURCES recipes_cluster_test.cc
  LINKS conclave_client conclave_lock conclave_plain_election
  LABELS etcd
  TIMEOUT 300)
target_compile_definitions(recipes_cluster_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
add_dependencies(recipes_cluster_test conclaved)
add_test(NAME recipes_conclaved_cluster_test COMMAND recipes_cluster_test)
set_tests_properties(recipes_conclaved_cluster_test PROPERTIES TIMEOUT 900 LABELS processes
  ENVIRONMENT "CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>")
# The semaphore on every kind of store: etcd, our own server, three members of it, and a server in the same process.
add_executable(permit_holder permit_holder.cc)
target_link_libraries(permit_holder PRIVATE conclave_warnings conclave_client conclave_semaphore)
target_include_directories(permit_holder PRIVATE ${PROJECT_SOURCE_DIR})
set_target_properties(permit_holder PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
conclave_test(recipes_semaphore_test
  SOURCES semaphore_test.cc ../../support/semaphore_checker.cc
  LINKS conclave_client conclave_embedded conclave_semaphore conclave_test_model
  LABELS etcd)
target_compile_definitions(recipes_semaphore_test PRIVATE
  CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}" PERMIT_HOLDER="$<TARGET_FILE:permit_holder>")
add_dependencies(recipes_semaphore_test permit_holder conclaved)
# The registry, too.
conclave_test(recipes_registry_test
  SOURCES registry_test.cc
  LINKS conclave_client conclave_embedded conclave_registry
  LABELS etcd)
target_compile_definitions(recipes_registry_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
add_dependencies(recipes_registry_test conclaved)
function(recipe_on_store recipe name)
  add_test(NAME recipes_${recipe}_${name}_test COMMAND recipes_${recipe}_test)
  set_tests_properties(recipes_${recipe}_${name}_test PROPERTIES TIMEOUT 900 LABELS processes ENVIRONMENT "${ARGN}")
endfunction()
function(recipe_on_our_stores recipe)
  recipe_on_store(${recipe} embedded CONCLAVE_TEST_SERVER=embedded)
  recipe_on_store(${recipe} conclaved CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>)
  recipe_on_store(${recipe} members CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved> CONCLAVE_TEST_MEMBERS=3)
endfunction()
recipe_on_our_stores(semaphore)
recipe_on_our_stores(registry)
# A service's cache and heartbeats, and a restart of all members.
conclave_test(recipes_service_test
  SOURCES service_test.cc
  LINKS conclave_cache conclave_client conclave_lock conclave_plain_election conclave_registry conclave_semaphore
  LABELS processes)
target_compile_definitions(recipes_service_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(recipes_service_test conclaved)
recipe_on_store(service namespace CONCLAVE_TEST_NAMESPACE=/team-a/)
# Clients that learn the members or get new endpoints, while members die and are replaced.
conclave_test(recipes_changing_members_test
  SOURCES changing_members_test.cc
  LINKS conclave_client conclave_plain_election
  LABELS processes)
target_compile_definitions(recipes_changing_members_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(recipes_changing_members_test conclaved)

# The other tests also use recipes that are built on the core.
if(CONCLAVE_CORE_ONLY)
  return()
endif()
conclave_test(recipes_shards_test
  SOURCES shards_test.cc
  LINKS conclave_client conclave_embedded conclave_shards
  LABELS etcd)
target_compile_definitions(recipes_shards_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
add_dependencies(recipes_shards_test conclaved)
recipe_on_our_stores(shards)
conclave_test(recipes_tasks_test SOURCES tasks_test.cc LINKS conclave_client conclave_tasks LABELS etcd)
target_compile_definitions(recipes_tasks_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
add_dependencies(recipes_tasks_test conclaved)
recipe_on_store(tasks conclaved CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>)
# Readers, several locks, tokens and the waits without a thread.
conclave_test(recipes_lock_modes_test
  SOURCES handles_test.cc lock_modes_test.cc
  LINKS conclave_client conclave_lock conclave_election conclave_once conclave_registry conclave_rollout
        conclave_semaphore conclave_shards Boost::headers
  LABELS etcd
  TIMEOUT 300)
target_compile_definitions(recipes_lock_modes_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
add_dependencies(recipes_lock_modes_test conclaved)
recipe_on_store(lock_modes conclaved CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>)
add_test(NAME recipes_lock_modes_long COMMAND recipes_lock_modes_test --gtest_also_run_disabled_tests)
set_tests_properties(recipes_lock_modes_long PROPERTIES TIMEOUT 900 LABELS long
  ENVIRONMENT "CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>")
# The bounds of blocking calls, signals and lost sessions. The manual's service is compiled as it stands on its page.
set(page ${PROJECT_SOURCE_DIR}/docs/library.md)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page})
file(READ ${page} text)
string(REGEX MATCH "```cpp\n([^`]*run_scheduler[^`]*)```" block "${text}")
file(CONFIGURE OUTPUT manual_service.h CONTENT "${CMAKE_MATCH_1}" @ONLY)
string(REGEX MATCH "```cpp\n([^`]*fails_after_a_loss[^`]*)```" block "${text}")
file(CONFIGURE OUTPUT manual_lost_lock.h CONTENT "${CMAKE_MATCH_1}" @ONLY)
target_include_directories(recipes_lock_modes_test PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
conclave_test(recipes_library_test
  SOURCES bounds_test.cc long_running_test.cc
  LINKS conclave_client conclave_lock conclave_election conclave_once conclave_registry conclave_rollout
        conclave_semaphore conclave_shards Boost::headers
  LABELS etcd
  TIMEOUT 300)
target_include_directories(recipes_library_test PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_compile_definitions(recipes_library_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
# A program that has no thread or file descriptor left.
conclave_test(recipes_shortage_test
  SOURCES shortage_test.cc
  LINKS conclave_client conclave_election conclave_embedded conclave_registry
  LABELS processes)
# What a long-running program leaves in the store and in its log.
conclave_test(recipes_leftovers_test
  SOURCES leftovers_test.cc
  LINKS conclave_cache conclave_client conclave_lock conclave_election conclave_once conclave_registry conclave_rollout
        conclave_semaphore conclave_shards conclave_tasks
  LABELS etcd
  TIMEOUT 900)
target_compile_definitions(recipes_leftovers_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
recipe_on_store(leftovers conclaved CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>)
conclave_test(recipes_crowd_test
  SOURCES crowded_session_test.cc
  LINKS conclave_client conclave_lock conclave_tasks
  LABELS etcd
  TIMEOUT 300)
target_compile_definitions(recipes_crowd_test PRIVATE CONCLAVE_PEERS_DIR="${CONCLAVE_PEERS_DIR}")
recipe_on_store(crowd conclaved CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>)
# The recipes and plain watches through `etcd grpc-proxy`, which numbers watches itself and renews leases at its own pace.
function(behind_etcd_proxy prefix)
  foreach(program IN ITEMS etcd etcd-3.7)
    string(MAKE_C_IDENTIFIER ${prefix}_behind_${program}_proxy name)
    add_test(NAME ${name} COMMAND ${ARGN})
    set_tests_properties(${name} PROPERTIES TIMEOUT 900 LABELS etcd
      ENVIRONMENT "CONCLAVE_TEST_SERVER=${CONCLAVE_PEERS_DIR}/${program};CONCLAVE_TEST_PROXY=${CONCLAVE_PEERS_DIR}/${program}")
  endforeach()
endfunction()
foreach(recipe IN ITEMS etcd cluster semaphore registry shards lock_modes library)
  behind_etcd_proxy(recipes_${recipe} recipes_${recipe}_test)
endforeach()
# The recipes in a namespace, on both stores, as a user who has no right outside it.
foreach(recipe IN ITEMS etcd cluster semaphore registry shards tasks lock_modes library)
  recipe_on_store(${recipe} namespace CONCLAVE_TEST_NAMESPACE=/team-a/ CONCLAVE_TEST_SERVER=$<TARGET_FILE:conclaved>)
  set_tests_properties(recipes_${recipe}_namespace_test PROPERTIES LABELS etcd)
  recipe_on_store(${recipe} etcd_namespace CONCLAVE_TEST_NAMESPACE=/team-a/)
  set_tests_properties(recipes_${recipe}_etcd_namespace_test PROPERTIES LABELS long)
endforeach()
behind_etcd_proxy(client_watches client_etcd_test --gtest_filter=Watches.*)
# A service behind a load balancer, on three members that fail in turn.
conclave_test(recipes_one_address_test
  SOURCES one_address_test.cc ../../support/peer_network.cc
  LINKS conclave_client conclave_lock conclave_election conclave_registry conclave_semaphore
  LABELS processes)
target_compile_definitions(recipes_one_address_test PRIVATE CONCLAVE_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(recipes_one_address_test conclaved)
