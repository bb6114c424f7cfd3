conclave_test_library(conclave_test_support
  SOURCES simulated/disk_model.cc simulated/memory_storage.cc simulated/simulated_disk.cc
  LINKS conclave_wal conclave_lmdb)

# Takes the place of the C library's write and sync calls: only for programs that link it by name.
add_library(conclave_disk_recorder OBJECT simulated/disk_recorder.cc)
target_include_directories(conclave_disk_recorder PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(conclave_disk_recorder PRIVATE conclave_warnings PUBLIC conclave_base
                      ${CMAKE_DL_LIBS})
target_link_options(conclave_disk_recorder INTERFACE -rdynamic)

# A whole member on the above.
conclave_test_library(conclave_test_member SOURCES simulated/simulated_member.cc LINKS conclave_replica conclave_test_support)

# Decides histories; knows nothing of the rooms but base.
conclave_test_library(conclave_test_linearizability
  SOURCES linearizability/linearizability.cc linearizability/timeline.cc linearizability/register_models.cc linearizability/etcd_key_model.cc linearizability/etcd_revisions.cc
  LINKS conclave_base)

# A store, its client and a clock in memory, on which the recipes are tested. The client's templates capture a type of
# its anonymous namespace, which gcc lets pass only in a source compiled by itself.
set_source_files_properties(simulated/model_client.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
conclave_test_library(conclave_test_model SOURCES simulated/model_client.cc simulated/model_store.cc simulated/sim_world.cc LINKS conclave_store)

# The same store in real time, for the tests of blocking calls.
conclave_test_library(conclave_test_local_store SOURCES local_store.cc LINKS conclave_client conclave_test_model)
conclave_optimize_barely(conclave_test_local_store)

# Switches on CONCLAVE_COSTLY_CHECK, in every test program and simulation.
add_library(costly_checks OBJECT costly_checks.cc)
target_link_libraries(costly_checks PRIVATE conclave_warnings conclave_base)
