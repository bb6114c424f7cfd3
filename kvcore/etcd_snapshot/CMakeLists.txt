# etcd's snapshot file, read and written: pure code over sources and sinks of bytes.
set(ETCD_SNAPSHOT_OUT ${PROJECT_BINARY_DIR}/generated/conclave/etcd_snapshot)
file(MAKE_DIRECTORY ${ETCD_SNAPSHOT_OUT})
add_custom_command(
  OUTPUT ${ETCD_SNAPSHOT_OUT}/stored.pb.cc ${ETCD_SNAPSHOT_OUT}/stored.pb.h
  COMMAND ${CONCLAVE_PROTOC} --cpp_out=${PROJECT_BINARY_DIR}/generated -I ${CONCLAVE_INCLUDE_DIR}
          conclave/etcd_snapshot/stored.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/stored.proto ${PROJECT_SOURCE_DIR}/common/api/permission.proto
  COMMENT "protoc stored.proto")

conclave_room(etcd_snapshot
  SOURCES bolt_reader.cc bolt_writer.cc export.cc import.cc records.cc small_buckets.cc
          ${ETCD_SNAPSHOT_OUT}/stored.pb.cc ${ETCD_SNAPSHOT_OUT}/stored.pb.h
  DEPENDS base api mvcc lease auth replica)
conclave_optimize_lightly(conclave_etcd_snapshot)
