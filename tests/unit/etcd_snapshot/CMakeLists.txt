conclave_test(etcd_snapshot_test
  SOURCES etcd_snapshot_test.cc ../fuzz/etcd_snapshot.cc
  LINKS conclave_etcd_snapshot
  LABELS core quick)
target_compile_definitions(etcd_snapshot_test PRIVATE
  CONCLAVE_SAMPLES_DIR="${PROJECT_SOURCE_DIR}/tests/unit/fuzz/corpus/etcd_snapshot")
